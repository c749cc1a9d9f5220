//! Tests append-only files that were edited by hand, as `docs/operate/restore-files.md` describes it.

use std::fs;
use std::path::PathBuf;

use super::restore::FLUSHALL;
use super::{Group, tanist, text};

/// Settings for files without a snapshot, whose check takes most of the time of `tanist check`.
const COMMANDS_ONLY: &str = "appendonly yes\nappendfsync no\naof-use-rdb-preamble no\nsave \"\"";

impl Group {
    /// Replaces a text in the append-only file of a stopped node, as with an editor. Returns that file.
    fn edit(&self, i: usize, old: &str, new: &str) -> PathBuf {
        let files = fs::read_dir(self.file(i, "appendonlydir")).unwrap().map(|file| file.unwrap().path());
        let mut texts = files.filter_map(|path| Some((fs::read_to_string(&path).ok()?, path)));
        let (text, path) = texts.find(|(text, _)| text.contains(old)).unwrap();
        fs::write(&path, text.replace(old, new)).unwrap();
        path
    }

    /// Runs `tanist check` on a node's append-only file.
    fn check(&self, i: usize, options: &[&str], succeeds: bool, expected: &str) {
        let output = tanist().arg("check").args(options).arg(self.file(i, "appendonlydir")).output().unwrap();
        assert!(output.status.success() == succeeds && text(&output).contains(expected), "{}", text(&output));
    }

    /// Waits for the rewrite that follows a full resync.
    fn await_files(&self, i: usize) {
        self.wait_until("the rewrite", || {
            let info = self.call(i, "INFO persistence");
            info.contains("aof_rewrite_in_progress:0") && info.contains("aof_rewrite_scheduled:0")
        });
    }

    /// Writes a key before and one after a `FLUSHALL`.
    fn flush_between_writes(&self, nodes: &[usize]) {
        self.set(nodes, "k", "saved");
        assert_eq!(self.call(nodes[0], "FLUSHALL"), "OK");
        self.set(nodes, "later", "1");
    }
}

#[test]
fn edited_file_is_refused_until_the_edit_is_accepted() {
    let mut group = Group::new("edited", 1, "appendonly yes\nappendfsync no\nsave \"\"");
    group.flush_between_writes(&[0]);
    group.check(0, &["--accept-edit"], false, "while its node is running");
    group.stop(0);
    let path = group.edit(0, FLUSHALL, "");
    let edited = fs::read_to_string(&path).unwrap();
    let start = tanist().arg("server").arg(group.file(0, "tanist.conf")).output().unwrap();
    assert!(!start.status.success() && text(&start).contains("--accept-edit"), "{}", text(&start));
    group.check(0, &[], false, "edited by hand");
    group.check(0, &["--fix"], false, "--accept-edit keeps");
    for (mistake, why) in [
        (edited.replace("\r\n", "\n"), "its line ends"),
        (edited.replace("saved", "saved!"), "correct the edit"),
        (edited.replace("$5\r\nsaved", "$5000\r\nsaved"), "correct the edit"),
        (edited.replace("$1\r\nk\r\n$5\r\nsaved\r\n", "$1\r\nk\r\n"), "correct the edit"),
    ] {
        fs::write(&path, &mistake).unwrap();
        group.check(0, &["--accept-edit"], false, why);
        assert_eq!(fs::read_to_string(&path).unwrap(), mistake);
    }
    fs::write(&path, edited).unwrap();
    group.check(0, &["--fix", "--yes"], true, "accepted the commands");
    group.start(0);
    assert_eq!([group.call(0, "GET k"), group.call(0, "GET later")], ["saved", "1"]);

    // An edit that keeps the length looks like damage, so it must be named.
    group.set(&[0], "new", "wrong");
    group.stop(0);
    group.edit(0, "wrong", "right");
    group.check(0, &["--accept-edit"], true, "accepted the commands");
    group.start(0);
    assert_eq!([group.call(0, "GET k"), group.call(0, "GET new")], ["saved", "right"]);
}

#[test]
fn slips_of_an_edit_are_accepted_or_named_and_lose_no_write() {
    let mut group = Group::new("slips", 1, COMMANDS_ONLY);
    group.flush_between_writes(&[0]);
    group.stop(0);
    let path = group.edit(0, FLUSHALL, FLUSHALL);
    let whole = fs::read_to_string(&path).unwrap();
    let edited = whole.replace(FLUSHALL, "");
    let cut = |text: &str, bytes: usize| text[..text.len() - bytes].to_owned();
    let line = whole.lines().position(|line| line == "FLUSHALL").unwrap() + 1;
    let near = format!("near line {line},");
    for (slip, refusal) in [
        (whole.replace("FLUSHALL\r\n", ""), Some(near.as_str())),
        (whole.replace("FLUSHALL", "PING"), Some("correct the edit")),
        (whole.replace("FLUSHALL", "FLUSHALL?"), Some(&near)),
        (whole.replace("*1\r\n$8\r\n", ""), Some("correct the edit")),
        (whole.replace("$5\r\nlater", "later"), Some("correct the edit")),
        (whole.replace(FLUSHALL, "*1\r\n$5\r\nMULTI\r\n"), Some("correct the edit")),
        (edited.replace("\r\n", "\r\r\n"), Some("its line ends")),
        (edited.replace("\r\n", "\r"), Some("its line ends")),
        (whole.replace(FLUSHALL, "\r\n"), None),
        (whole.replace(FLUSHALL, "\n\n"), None),
        (whole.replace("#SUM", "\r\n#SUM"), None),
        (edited.clone() + "\n", None),
        (cut(&edited, 1), None),
        (cut(&edited, 2) + "\n", None),
        (cut(&edited, 2), None),
    ] {
        fs::write(&path, &slip).unwrap();
        group.check(0, &["--fix", "--yes"], refusal.is_none(), refusal.unwrap_or("accepted the commands"));
        let result = fs::read_to_string(&path).unwrap();
        let has_last_write = result.contains("later\r\n$1\r\n1\r\n");
        assert!(if refusal.is_some() { result == slip } else { has_last_write }, "{slip:?}");
    }
    group.start(0);
    assert_eq!([group.call(0, "GET k"), group.call(0, "GET later")], ["saved", "1"]);
    group.stop(0);
    // Without another change, a missing line end may also be the result of a power failure.
    fs::write(&path, cut(&whole, 2)).unwrap();
    group.check(0, &["--fix", "--yes"], true, "with 1 complete command");
}

#[test]
fn edit_in_the_last_transaction_is_not_taken_for_an_incomplete_end() {
    let mut group = Group::new("last-block", 1, COMMANDS_ONLY);
    group.call(0, "EVAL redis.call('FLUSHALL');redis.call('SET','later',1) 0");
    group.stop(0);
    group.edit(0, FLUSHALL, "");
    group.check(0, &["--fix"], false, "--accept-edit keeps");
    group.check(0, &["--fix", "--yes"], true, "accepted the commands");
    group.start(0);
    assert_eq!(group.call(0, "GET later"), "1");
}

#[test]
fn file_with_a_renamed_command_is_repaired_without_the_configuration() {
    let mut group = Group::new("edited-renamed", 1, &format!("{COMMANDS_ONLY}\nrename-command FLUSHDB WIPE"));
    group.set(&[0], "wiped", "1");
    assert_eq!(group.call(0, "WIPE"), "OK");
    group.flush_between_writes(&[0]);
    group.stop(0);
    let path = group.edit(0, FLUSHALL, "");
    let edited = fs::read_to_string(&path).unwrap();
    for options in [&["--accept-edit"][..], &["--fix", "--yes"]] {
        fs::write(&path, &edited).unwrap();
        group.check(0, options, true, "unknown command 'WIPE'");
    }
    fs::write(&path, fs::read_to_string(&path).unwrap() + "#SUM:").unwrap();
    group.check(0, &["--fix"], true, "removed the last 5 bytes");
    group.start(0);
    assert_eq!(
        ["EXISTS wiped", "GET k", "GET later"].map(|command| group.call(0, command)),
        ["0", "saved", "1"]
    );
}

#[test]
fn edited_data_replaces_that_of_the_group_only_by_a_restore() {
    for settings in ["appendonly yes", "quorum-commit yes\nappendonly yes\nappendfsync always"] {
        let mut group = Group::new("edited-group", 3, settings);
        for (edited, is_restored) in [(1, false), (0, false), (0, true)] {
            group.await_files(edited);
            group.flush_between_writes(&[0, 1, 2]);
            if edited == 0 && !is_restored && group.commits_by_quorum() {
                // Only sentinels elect a member.
                continue;
            }
            group.stop(edited);
            group.edit(edited, FLUSHALL, "");
            group.check(edited, &["--accept-edit"], true, "tanist restore");
            if is_restored {
                group.restore(edited, None);
                group.await_value(&[0, 1, 2], "k", "saved");
            } else {
                group.start(edited);
            }
            group.await_primary(0, 3);
            group.set(&[0, 1, 2], "later", "2");
            let has_key = [0, 1, 2].map(|i| group.call(i, "EXISTS k") == "1");
            assert_eq!(has_key, [is_restored; 3], "{settings}, node {edited}");
        }
    }
}

#[test]
fn member_with_an_edited_file_has_no_position_and_no_vote() {
    let mut group = Group::new("edited-member", 3, "quorum-commit yes\nappendonly yes\nappendfsync always");
    group.await_files(1);
    group.flush_between_writes(&[0, 1, 2]);
    [1, 2, 0].into_iter().for_each(|i| group.stop(i));
    let status = |group: &Group| {
        let fields = tanist_client::fields(&group.connect(1).call(&["TANIST", "STATUS"]).unwrap());
        ["voting", "offset", "replid", "members"].map(|name| fields[name].clone())
    };
    group.start(1);
    let before = status(&group);
    assert_eq!(before[0], "1");
    group.stop(1);
    // The log keeps its length, so only the acceptance can change the position.
    group.edit(1, "saved", "other");
    group.check(1, &["--accept-edit"], true, "accepted");
    group.start(1);
    let after = status(&group);
    assert_eq!(after[..2], ["0", "0"]);
    assert!(after[2] != before[2] && after[3] == before[3], "{before:?} {after:?}");
}
