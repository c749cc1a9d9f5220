//! Encodes the questions to peers and parses their replies.

use super::QUESTION;
use crate::output::{Output, Outputs};
use crate::replication::Repl;
use std::collections::BTreeMap;
use tanist_config::ServerConfig;
use tanist_protocol::{NodeRole, Request};
use tanist_recovery::resume::{Answer, Question, ReplicaReport, ReplicaRole};
use tanist_replication::{Address, PeerIx};
use tanist_resp::{Decoder, Value, encode_command};
use tanist_text::lossless;
use tanist_types::{Epoch, LogPos, Now, RunId};

/// The option of `REPLCONF` that requests the section `replication` of `INFO`.
pub(crate) const POSITION: &[u8] = b"tanist-position";

/// The password for former replicas. A primary often has no `primaryauth`, but the same `requirepass`.
pub(crate) fn peer_password(config: &ServerConfig) -> &str {
    if config.masterauth.is_empty() { &config.requirepass } else { &config.masterauth }
}

/// A question whose replies are incomplete.
#[derive(Debug)]
pub(super) struct PendingQuestion {
    peer: PeerIx,
    question: Question,
    /// Number of expected replies.
    replies: usize,
    decoder: Decoder,
    received: Vec<Value>,
}

impl Repl {
    pub(super) fn send_questions(&mut self, config: &ServerConfig, now: Now, outs: &mut Outputs) {
        let Some(search) = self.role.search_mut() else { return };
        for (peer, Address { host, port }, question) in search.core.questions(now.mono) {
            if let Some(number) = search.pending.iter().find(|(_, a)| a.peer == peer).map(|(n, _)| *n) {
                search.pending.remove(&number);
                outs.push(Output::ExchangeEnd { number, keep: false });
            }
            let (user, password) =
                (lossless::bytes(&config.masteruser), lossless::bytes(peer_password(config)));
            let probe = Request::Probe(Some(self.election.run())).words();
            let probe = probe.iter().map(String::as_bytes).collect();
            let login = match (&*user, &*password) {
                (_, b"") => None,
                (b"", password) => Some(vec![&b"AUTH"[..], password]),
                (user, password) => Some(vec![&b"AUTH"[..], user, password]),
            };
            let commands: Vec<Vec<&[u8]>> = match &question {
                // Sentinels get no password: their addresses come from messages of clients.
                Question::Primary { group } => {
                    let named = vec![&b"SENTINEL"[..], b"GET-MASTER-ADDR-BY-NAME", group.as_bytes()];
                    vec![vec![&b"INFO"[..], b"server"], named]
                }
                // A user for replication may lack `INFO`, and other servers know only that one.
                Question::Position => {
                    let positions = [vec![&b"REPLCONF"[..], POSITION], vec![&b"INFO"[..]]];
                    [probe].into_iter().chain(login).chain(positions).collect()
                }
                Question::Identity => vec![probe],
            };
            let mut bytes = Vec::new();
            for command in &commands {
                encode_command(&mut bytes, command);
            }
            self.numbers.questions += 1;
            let number = self.numbers.questions | QUESTION;
            let (replies, decoder) = (commands.len(), Decoder::new());
            search
                .pending
                .insert(number, PendingQuestion { peer, question, replies, decoder, received: Vec::new() });
            // A primary needs no `tls-replication` for replicas with TLS, so both ways are tried in turn.
            let tls = config.tls_replication
                || config.tls_port != 0
                    && search
                        .transports
                        .get(&peer)
                        .is_some_and(|(_, tls)| *tls == search.core.peers()[peer.0].answer.is_some());
            search.transports.insert(peer, (Address { host: host.clone(), port }, tls));
            outs.push(Output::Exchange { number, host, port, tls, identity: Vec::new(), bytes });
        }
    }

    /// Handles bytes from a peer. Returns whether its reply is complete.
    pub(crate) fn question_replied(
        &mut self,
        number: u64,
        bytes: &[u8],
        now: Now,
        outs: &mut Outputs,
    ) -> bool {
        let run = self.election.run();
        let Some(search) = self.role.search_mut() else { return false };
        let Some(pending) = search.pending.get_mut(&number) else { return false };
        pending.decoder.feed(bytes);
        let answer = loop {
            if pending.received.len() == pending.replies {
                break parse_answer(&pending.question, &pending.received, run);
            }
            match pending.decoder.next() {
                // The connection is closed after this error.
                Ok(Some(Value::Error(text))) if is_full(&text) && pending.question == Question::Position => {
                    break Some(Answer::Loading);
                }
                Ok(Some(Value::Error(text)))
                    if is_protected(&text) && pending.question != Question::Identity =>
                {
                    break Some(Answer::Refused);
                }
                Ok(Some(reply)) => pending.received.push(reply),
                Ok(None) => return false,
                Err(_) => break None,
            }
        };
        let peer = pending.peer;
        search.pending.remove(&number);
        outs.push(Output::ExchangeEnd { number, keep: false });
        match answer {
            Some(answer) => search.core.answered(peer, answer, now.mono),
            None => search.core.failed(peer, now.mono),
        }
        true
    }

    /// Handles a peer whose host has refused the connection.
    pub(crate) fn question_refused(&mut self, number: u64, now: Now) {
        if let Some(search) = self.role.search_mut()
            && let Some(pending) = search.pending.remove(&number)
        {
            search.core.absent(pending.peer, now.mono);
        }
    }

    /// Handles a peer that could not be reached or closed the connection.
    pub(crate) fn question_failed(&mut self, number: u64, now: Now) {
        if let Some(search) = self.role.search_mut()
            && let Some(pending) = search.pending.remove(&number)
        {
            search.core.failed(pending.peer, now.mono);
        }
    }
}

/// Parses the replies to a question. Returns `None` if the question must be sent again.
fn parse_answer(question: &Question, replies: &[Value], own: RunId) -> Option<Answer> {
    let last = replies.last()?;
    match question {
        Question::Primary { .. } => {
            let mut fields = replies.iter().filter_map(Value::as_str).flat_map(tanist_protocol::info::fields);
            let is_tanist = fields.any(|(name, _)| name == "tanist_version");
            match last {
                _ if is_tanist => Some(Answer::Assigns(parse_address(last))),
                Value::Error(_) => is_denied(last).then_some(Answer::Refused),
                _ => Some(Answer::Primary(parse_address(last))),
            }
        }
        Question::Position => match replies {
            [Value::Int(1), ..] => Some(Answer::Position(None)),
            // Other servers could not send their data back anyway.
            [Value::Int(_), .., position, info] if position.as_error().is_some() && is_denied(info) => {
                Some(Answer::Refused)
            }
            _ => replies.iter().rev().find_map(|reply| parse_position(reply.as_str()?, own)),
        },
        // If the connection is refused, the process may still be this one.
        Question::Identity => match last {
            Value::Int(same) => Some(Answer::Identity(*same == 1)),
            Value::Error(text) if is_connection_refused(text) => None,
            _ => Some(Answer::Identity(false)),
        },
    }
}

fn is_denied(reply: &Value) -> bool {
    reply.as_error().is_some_and(|error| error.starts_with(b"NOAUTH") || error.starts_with(b"NOPERM"))
}

fn is_connection_refused(error: &[u8]) -> bool {
    is_protected(error) || is_full(error)
}

fn is_protected(error: &[u8]) -> bool {
    error.starts_with(b"DENIED")
}

fn is_full(error: &[u8]) -> bool {
    error.starts_with(b"ERR max number of clients")
}

fn parse_address(reply: &Value) -> Option<Address> {
    let [host, port] = reply.as_items()? else { return None };
    Address::from_fields(host.as_str()?, port.as_str()?)
}

/// Parses the `INFO` of a former replica; works with Redis and Valkey too.
fn parse_position(info: &str, own: RunId) -> Option<Answer> {
    let fields: BTreeMap<&str, &str> = tanist_protocol::info::fields(info).collect();
    let get = |name: &str| fields.get(name).map(|value| value.trim_end());
    if get("run_id").and_then(|id| id.parse().ok()) == Some(own) {
        return Some(Answer::Position(None));
    }
    // Until then its replication id and position say nothing about its files.
    if get("loading") == Some("1") && get("tanist_version").is_some() {
        return Some(Answer::Loading);
    }
    let is_primary = get("role")? == "master";
    let role = if get("tanist_role") == Some(NodeRole::Idle.word()) {
        ReplicaRole::Recovering
    } else if is_primary {
        ReplicaRole::Primary
    } else if get("master_link_status") == Some("up") {
        ReplicaRole::Following(Address::from_fields(get("master_host")?, get("master_port")?)?)
    } else {
        ReplicaRole::Waiting
    };
    let end = get(if is_primary { "master_repl_offset" } else { "slave_repl_offset" })?;
    let end = tanist_protocol::info::end_of_snapshot(get).filter(|_| is_primary).or(end.parse().ok())?;
    let earlier = get("tanist_earlier_replids").or(get("master_replid2")).unwrap_or_default();
    let report = ReplicaReport {
        role,
        history: get("master_replid")?.parse().ok()?,
        earlier: earlier.split(',').filter_map(|id| id.parse().ok()).collect(),
        end: LogPos(end),
        epoch: Epoch(get("tanist_epoch").and_then(|epoch| epoch.parse().ok()).unwrap_or(0)),
        has_own_changes: get("tanist_own_changes") == Some("1"),
        restores: get("tanist_version").is_some(),
    };
    Some(Answer::Position(Some(report)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use tanist_types::Rng;

    const ID: &str = "000102030405060708090a0b0c0d0e0f10111213";

    fn info(lines: &[&str]) -> Option<ReplicaReport> {
        let run = RunId::random(&mut Rng::from_seed(1));
        match parse_position(&lines.join("\r\n"), run) {
            Some(Answer::Position(report)) => report,
            _ => None,
        }
    }

    #[test]
    fn position_is_read_from_info_of_a_valkey_replica() {
        let id = format!("master_replid:{ID}");
        let common =
            ["run_id:x", "role:slave", "master_host:::1", "master_port:7", &id, "slave_repl_offset:42"];
        let down = info(&[&common[..], &["master_link_status:down"]].concat()).unwrap();
        assert_eq!((down.role, down.end, down.restores), (ReplicaRole::Waiting, LogPos(42), false));
        let up = info(&[&common[..], &["master_link_status:up", "tanist_version:1"]].concat()).unwrap();
        assert_eq!(up.role, ReplicaRole::Following(Address { host: "::1".into(), port: 7 }));
        assert!(up.restores);
        assert_eq!(info(&["role:slave", "slave_repl_offset:1"]), None, "no history");
        let loading = [&common[..], &["loading:1", "tanist_version:1"]].concat().join("\r\n");
        assert_eq!(parse_position(&loading, ID.parse().unwrap()), Some(Answer::Loading));
    }

    #[test]
    fn redis_that_was_started_as_a_primary_has_only_the_log_of_its_snapshot() {
        let id = format!("master_replid:{ID}");
        let end = |received| {
            info(&["role:master", &id, "master_repl_offset:900", "second_repl_offset:41", received])
                .unwrap()
                .end
        };
        assert_eq!(
            [end("total_net_repl_input_bytes:0"), end("total_net_repl_input_bytes:7")],
            [LogPos(40), LogPos(900)]
        );
    }

    #[test]
    fn own_run_id_is_not_a_replica() {
        let own: RunId = ID.parse().unwrap();
        let text = format!("run_id:{ID}\r\nrole:master\r\n");
        assert_eq!(parse_position(&text, own), Some(Answer::Position(None)));
    }

    #[test]
    fn tanist_sentinel_is_recognised() {
        let ask = |replies: &[Value]| {
            parse_answer(&Question::Primary { group: "g".into() }, replies, ID.parse().unwrap())
        };
        let bulk = |text: &str| Value::Bulk(text.into());
        let named = Value::Array(vec![bulk("h"), bulk("6379")]);
        let primary = Some(Address { host: "h".into(), port: 6379 });
        let replies = [bulk("# Server\r\ntanist_version:1\r\n"), named.clone()];
        assert_eq!(ask(&replies), Some(Answer::Assigns(primary.clone())));
        assert_eq!(ask(&[bulk("# Server\r\n"), named]), Some(Answer::Primary(primary)));
        let refused = Value::Error(b"NOAUTH Authentication required.".to_vec());
        assert_eq!(ask(&[refused.clone(), refused]), Some(Answer::Refused));
    }
}
