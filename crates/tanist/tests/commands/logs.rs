//! The log messages that an operator reads after a failover.

use crate::support::{GroupDir, text};

#[test]
fn logs_of_failovers_name_members_by_their_addresses() {
    for name in ["logs-3", "logs-2", "logs-shards"] {
        let dir = match name {
            "logs-3" => GroupDir::started(name, &["--quorum-commit"]),
            "logs-2" => GroupDir::started(name, &["--quorum-commit", "--nodes=2"]),
            _ => GroupDir::cluster(name, &["--quorum-commit"]),
        };
        let drill = dir.run(&["drill", "hang", "--rate", "100"]);
        assert!(drill.status.success(), "{}", text(&drill));
        let members = std::fs::read_dir(&dir.path).unwrap().map(|entry| entry.unwrap().path());
        let logs = members.filter(|path| !path.ends_with("proxy")).map(|path| path.join("log"));
        let all = String::from_iter(logs.filter_map(|path| std::fs::read_to_string(path).ok()));
        assert!(all.contains("Quorum commit now counts 127.0.0.1:"), "{all}");
        assert!(name != "logs-2" || all.contains("Only one copy is left: 127.0.0.1:"), "{all}");

        // The events are those of Redis, and they name a member by the id that it has logged at its start.
        let may_have_id = |line: &str| {
            ["* +", "* -", "# +", "# -", "This sentinel has the id", "The id of this node"]
                .iter()
                .any(|it| line.contains(it))
        };
        let has_id = |line: &str| line.split(|c: char| !c.is_ascii_hexdigit()).any(|word| word.len() >= 40);
        assert_eq!(Vec::from_iter(all.lines().filter(|line| has_id(line) && !may_have_id(line))), [""; 0]);
    }
}
