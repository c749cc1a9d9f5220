//! Tests append-only files that were edited by hand, as `docs/operate/backups.md` describes it.

use std::fs;
use std::path::PathBuf;

use tanist::client;

use super::restore::FLUSHALL;
use super::{Group, tanist, text};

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
    group.check(0, &["--accept-edit"], false, "has it open");
    group.stop(0);
    let path = group.edit(0, FLUSHALL, "");
    let edited = fs::read_to_string(&path).unwrap();
    let start = tanist().arg("server").arg(group.file(0, "tanist.conf")).output().unwrap();
    assert!(!start.status.success() && text(&start).contains("--accept-edit"), "{}", text(&start));
    group.check(0, &[], false, "edited by hand");
    group.check(0, &["--fix"], false, "--accept-edit keeps");
    for (mistake, why) in [
        (edited.replace("\r\n", "\n"), "from CR LF to LF"),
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
        let fields = client::fields(&group.connect(1).call(&["TANIST", "STATUS"]).unwrap());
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
