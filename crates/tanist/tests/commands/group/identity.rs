//! Tests group ids, generations and conflicts, as `docs/operate/identity.md` describes them.

use std::fs;

use super::{GROUP, Group, NEW_HOST, PASSWORD, SENTINELS, tanist, text};

const DURABLE: &str = "quorum-commit yes\nappendonly yes\nappendfsync always";

impl Group {
    /// Starts three nodes and their sentinels, and waits until all have stored the id.
    fn sealed(name: &str, directives: &str) -> Group {
        let mut group = Group::new(name, 3, directives);
        group.start_sentinels();
        (0..3).for_each(|i| group.await_field(i, "tanist_group_sealed", "1"));
        SENTINELS.into_iter().for_each(|i| group.await_log(i, "has stored the id"));
        group
    }

    fn info_field(&self, i: usize, name: &str) -> String {
        let info = self.call(i, "INFO replication");
        info.lines()
            .find_map(|line| line.strip_prefix(name)?.strip_prefix(':'))
            .unwrap_or_default()
            .to_owned()
    }

    fn await_field(&self, i: usize, name: &str, value: &str) {
        self.wait_until(&format!("{name}:{value}"), || self.info_field(i, name) == value);
    }

    fn await_finding(&self, part: &str) {
        let sentinel = format!("127.0.0.1:{}", self.port(SENTINELS[0]));
        self.wait_until(part, || {
            text(
                &tanist()
                    .args(["status", "--sentinel", &sentinel])
                    .env("REDISCLI_AUTH", PASSWORD)
                    .output()
                    .unwrap(),
            )
            .contains(part)
        });
    }
}

#[test]
fn test_host_that_has_joined_must_name_the_group_of_its_restore() {
    let mut group = Group::sealed("test-host", DURABLE);
    let backup = group.back_up(&[0, 1, 2]);
    group.start(NEW_HOST);
    group.await_field(NEW_HOST, "tanist_quorum_members", "3");
    group.await_election(0);
    group.stop(NEW_HOST);
    let config = group.file(NEW_HOST, "tanist.conf");
    let restore = |option: Option<&str>| {
        tanist().arg("restore").arg(&backup).args(option).arg("--config").arg(&config).output().unwrap()
    };
    let refused = restore(None);
    assert!(!refused.status.success() && text(&refused).contains("--new-group"), "{}", text(&refused));
    assert!(restore(Some("--replace-group")).status.success());
    assert!(restore(Some("--new-group")).status.success());
    group.start(NEW_HOST);
    SENTINELS.into_iter().for_each(|i| group.await_log(i, "+foreign-master"));
    group.await_finding("the ids of different groups");
    group.set(&[0, 1, 2], "after", "1");
    group.set(&[NEW_HOST], "after", "2");
    assert_eq!([0, 1, 2, NEW_HOST].map(|i| group.call(i, "GET k")), ["later", "later", "later", "saved"]);

    assert_eq!(group.call(NEW_HOST, &format!("TANIST RESTORE FROM 127.0.0.1 {}", group.port(0))), "OK");
    group.await_value(&[NEW_HOST], "k", "later");
    group.await_election(0);
}

#[test]
fn member_keeps_committed_writes_until_an_operator_chooses_a_side() {
    for keeps_own_side in [false, true] {
        let mut group = Group::sealed("conflict", DURABLE);
        group.set(&[0, 1, 2], "k", "earlier");
        // The files of a stopped member may be copied, so these serve as an old image of its disk.
        group.stop(1);
        let (dir, image) = (group.file(1, ""), group.dir.join("image"));
        assert!(std::process::Command::new("cp").arg("-a").args([&dir, &image]).status().unwrap().success());
        group.stop(2);
        SENTINELS.into_iter().for_each(|i| group.stop(i));
        group.start(1);
        group.wait_until("a commit", || group.call(0, "SET k committed") == "OK");
        group.wait_until("its mark", || {
            let files = fs::read_dir(group.file(0, "appendonlydir")).unwrap();
            let mut texts = files
                .map(|file| String::from_utf8_lossy(&fs::read(file.unwrap().path()).unwrap()).into_owned());
            group.call(0, "INCR writes");
            texts.any(|text| {
                text.split_once("committed\r")
                    .is_some_and(|(_, rest)| rest.matches("TANIST-COMMITTED").count() > 1)
            })
        });
        [0, 1].into_iter().for_each(|i| group.kill(i));
        fs::remove_dir_all(&dir).and_then(|()| fs::rename(&image, &dir)).unwrap();
        [1, 2].into_iter().chain(SENTINELS).for_each(|i| group.start(i));
        group.wait_until("an election", || [1, 2].iter().any(|i| group.call(*i, "SET other 1") == "OK"));
        group.start(0);

        group.await_field(0, "tanist_refusal", "conflict");
        assert!(group.call(0, "GET k").contains("MASTERDOWN"));
        let give_up = format!("TANIST RESTORE FROM 127.0.0.1 {}", group.info_field(0, "master_port"));
        group.await_finding(&give_up);
        assert_eq!(group.call(0, if keeps_own_side { "TANIST RESTORE" } else { &give_up }), "OK");
        group.await_value(&[0, 1, 2], "k", if keeps_own_side { "committed" } else { "earlier" });
    }
}

#[test]
fn cache_with_quorum_commit_continues_when_all_its_nodes_are_back_without_files() {
    let mut group = Group::sealed("auto-cache", "save \"\"");
    (0..3).for_each(|i| group.await_field(i, "tanist_quorum_members", "3"));
    (0..3).for_each(|i| group.signal(i, tanist_local::process::Signal::STOP));
    for i in 0..3 {
        group.kill(i);
        fs::remove_file(group.file(i, &format!("tanist-{}.state", group.port(i)))).unwrap();
    }
    (0..3).for_each(|i| group.start(i));
    let address = || group.call(SENTINELS[0], &format!("SENTINEL GET-MASTER-ADDR-BY-NAME {GROUP}"));
    group.wait_until("a named primary that accepts writes", || {
        address().starts_with("Array") && (0..3).any(|i| group.call(i, "SET k v") == "OK")
    });
    (0..3).for_each(|i| group.await_field(i, "tanist_quorum_members", "3"));
}

#[test]
fn cache_whose_nodes_lose_all_files_needs_no_operator() {
    let mut group = Group::sealed("cache", "save \"\"\nquorum-commit no");
    let former = group.info_field(0, "tanist_group_id");
    SENTINELS.into_iter().for_each(|i| group.stop(i));
    for i in 0..3 {
        group.kill(i);
        fs::remove_file(group.file(i, &format!("tanist-{}.state", group.port(i)))).unwrap();
    }
    // The third node stays down at first.
    [0, 1].into_iter().for_each(|i| group.start(i));
    group.await_primary(0, 2);
    SENTINELS.into_iter().for_each(|i| group.start(i));
    SENTINELS.into_iter().for_each(|i| group.await_log(i, "former id"));
    let address = || group.call(SENTINELS[0], &format!("SENTINEL GET-MASTER-ADDR-BY-NAME {GROUP}"));
    group.wait_until("a named primary", || address().starts_with("Array"));
    group.await_finding("a node does not reply");
    group.start(2);
    (0..3).for_each(|i| group.await_field(i, "tanist_group_sealed", "1"));
    assert_ne!(group.info_field(2, "tanist_group_id"), former);
}
