//! Explains the errors that the writers of a drill receive.

/// The beginnings of error replies, and their causes.
const CAUSES: [(&str, &str); 14] = [
    ("CLUSTERDOWN", "A shard had no primary, or a node did not reach enough others."),
    ("ERR max number of clients", "The primary has reached maxclients: raise it, or use fewer --writers."),
    ("ERR unknown command", "The primary lacks a command that the clients need: check rename-command."),
    ("LOADING", "A node was still loading its data."),
    ("MASTERDOWN", "A node had no role or no connection to its primary yet."),
    ("MISCONF", "The primary could not write to its disk; its log names the error."),
    ("MOVED", "A node that was not the primary redirected writes."),
    ("NOAUTH", "The nodes need a password: set REDISCLI_AUTH or TANIST_PASSWORD."),
    ("NOPERM", "The user 'default' needs SET, GET, DEL and WAIT on the keys drill:*."),
    ("NOQUORUM", "The majority of the members of quorum commit was not connected to the primary."),
    ("NOREPLICAS", "The primary had fewer replicas in sync than min-replicas-to-write requires."),
    ("OOM", "The primary had reached maxmemory: raise it, or lower --rate."),
    ("READONLY", "A node that was not the primary refused writes."),
    ("WRONGPASS", "The nodes refuse the password: check REDISCLI_AUTH or TANIST_PASSWORD."),
];

/// Returns the errors, followed by a sentence for each known cause.
pub(crate) fn explained(errors: &[String]) -> String {
    let quoted: Vec<String> =
        errors.iter().map(|error| format!("\"{}\"", error.trim_end_matches('.'))).collect();
    let causes = CAUSES.iter().filter(|(start, _)| errors.iter().any(|error| error.starts_with(start)));
    causes.fold(quoted.join("; ") + ".", |text, (_, cause)| text + " " + cause)
}

/// Describes why no write was acknowledged, from the errors of the writers.
pub(crate) fn why_no_write(errors: &[String]) -> String {
    match errors {
        [] => "the primary did not reply to any write; see its log".to_owned(),
        errors => format!("the clients received {}", explained(errors)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_known_cause_is_named_once() {
        let errors = ["OOM a", "OOM b", "ERR other"].map(str::to_owned);
        let expected =
            r#""OOM a"; "OOM b"; "ERR other". The primary had reached maxmemory: raise it, or lower --rate."#;
        assert_eq!(explained(&errors), expected);
    }
}
