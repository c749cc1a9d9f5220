//! The last change of each subject in a log, and the arguments of the `PING`s that carry them. Other servers ignore those.
//!
//! A note has all directives and the user `default`. There can be many other users, so an entry has only those that have changed.
//! A note has a line `name serial value` for each subject. An entry has the lines `serial number`, and `user name rules` or
//! `delete name`, for each user.

use super::subject::{Kind, Subject, text_of_rules};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use tanist_protocol::Note;
use tanist_replication::GroupSetting;
use tanist_text::words::{quote, split};

/// The body of either if an operator has turned that kind off.
const END: &str = "-";
/// Maximum number of deleted users that are kept. They prevent a node's files from creating the users again.
const MAX_DELETED: usize = 10_000;

/// The value that a primary has given a subject.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Change {
    /// See [`GroupSetting::serial`].
    pub(crate) serial: u64,
    pub(crate) value: String,
}

impl Change {
    pub(crate) fn is_recorded_as(&self, record: &GroupSetting) -> bool {
        (self.serial, &self.value) == (record.serial, &record.value)
    }
}

/// The result of all changes in a log.
#[derive(Debug, Default)]
pub(crate) struct Logged {
    noted: BTreeMap<Subject, Change>,
    users: BTreeMap<Subject, Change>,
    /// The oldest deletion comes first.
    deleted: VecDeque<Subject>,
    /// The subjects for which the node may have recorded something else.
    pub(crate) unseen: BTreeSet<Subject>,
    /// The deletions that the log no longer keeps. The node must drop their records, and keep their effect.
    pub(crate) expired: Vec<Subject>,
}

impl Logged {
    pub(crate) fn get(&self, subject: &Subject) -> Option<&Change> {
        self.noted.get(subject).or_else(|| self.users.get(subject))
    }

    pub(crate) fn subjects(&self) -> impl Iterator<Item = &Subject> {
        self.noted.keys().chain(self.users.keys())
    }

    /// Applies the body of a note or an entry. Returns whether it turns that kind off.
    pub(crate) fn apply(&mut self, kind: Kind, text: &[u8]) -> bool {
        if text == END.as_bytes() {
            self.noted.retain(|subject, _| subject.kind() != kind);
            if kind == Kind::Users {
                self.clear_users();
            }
            return true;
        }
        match kind {
            Kind::Settings => self.apply_note(&String::from_utf8_lossy(text)),
            Kind::Users => self.apply_entry(text),
        }
        false
    }

    /// Applies an argument that this node has encoded.
    pub(crate) fn apply_own(&mut self, argument: &[u8]) {
        if let Some((note, body)) = Note::split(argument) {
            self.apply(if note == Note::Users { Kind::Users } else { Kind::Settings }, body);
        }
    }

    fn apply_note(&mut self, text: &str) {
        let parse = |line: &str| {
            let (name, rest) = line.split_once(' ')?;
            let (serial, value) = rest.split_once(' ')?;
            Some((Subject::parse(name), Change { serial: serial.parse().ok()?, value: value.to_owned() }))
        };
        self.clear_note();
        self.noted = text.lines().filter_map(parse).collect();
        self.unseen.extend(self.noted.keys().cloned());
    }

    /// Lines of an unknown kind are skipped. The entries of format 5 and earlier have no serial numbers.
    fn apply_entry(&mut self, text: &[u8]) {
        let mut serial = None;
        for words in text.split(|byte| *byte == b'\n').filter_map(|line| split(line).ok()) {
            let (name, rules) = match words.as_slice() {
                [verb, number] if verb == b"serial" => {
                    serial = str::from_utf8(number).ok().and_then(|number| number.parse().ok());
                    continue;
                }
                [verb, name, rules @ ..] if verb == b"user" => (name, rules),
                [verb, name] if verb == b"delete" => (name, &[][..]),
                _ => continue,
            };
            let subject = Subject::user(name);
            let serial = serial
                .take()
                .unwrap_or_else(|| self.get(&subject).map_or(0, |old| old.serial).saturating_add(1));
            if subject != Subject::DefaultUser {
                self.put_user(subject, Change { serial, value: text_of_rules(rules) });
            }
        }
    }

    fn put_user(&mut self, subject: Subject, change: Change) {
        let is_deleted = change.value.is_empty();
        if self.users.insert(subject.clone(), change).is_some_and(|old| old.value.is_empty()) {
            self.deleted.retain(|other| *other != subject);
        }
        self.deleted.extend(is_deleted.then(|| subject.clone()));
        self.unseen.insert(subject);
        if self.deleted.len() > MAX_DELETED
            && let Some(oldest) = self.deleted.pop_front()
        {
            self.users.remove(&oldest);
            self.expired.push(oldest);
        }
    }

    /// Forgets the directives, before those of a snapshot are applied.
    pub(crate) fn clear_note(&mut self) {
        self.unseen.extend(std::mem::take(&mut self.noted).into_keys());
    }

    /// Forgets the users, before those of a snapshot are applied.
    pub(crate) fn clear_users(&mut self) {
        self.deleted.clear();
        self.unseen.extend(std::mem::take(&mut self.users).into_keys());
    }

    /// Returns the note for a snapshot, unless it would be empty.
    pub(crate) fn note(&self) -> Option<Vec<u8>> {
        (!self.noted.is_empty()).then(|| encode_note(&self.noted))
    }

    /// Returns the entry with all users for a snapshot, unless it would be empty.
    pub(crate) fn users(&self) -> Option<Vec<u8>> {
        let defined = self.users.iter().filter(|(_, change)| !change.value.is_empty());
        let deleted = self.deleted.iter().filter_map(|subject| self.users.get_key_value(subject));
        (!self.users.is_empty()).then(|| encode_entry(defined.chain(deleted)))
    }

    /// Returns the arguments that log these changes.
    pub(crate) fn encode(&self, changes: Vec<(Subject, Change)>) -> impl Iterator<Item = Vec<u8>> + use<> {
        let (users, noted): (Vec<_>, Vec<_>) =
            changes.into_iter().partition(|(one, _)| matches!(one, Subject::User(_)));
        let note =
            (!noted.is_empty()).then(|| encode_note(&self.noted.clone().into_iter().chain(noted).collect()));
        let entry = (!users.is_empty())
            .then(|| encode_entry(users.iter().map(|(subject, change)| (subject, change))));
        note.into_iter().chain(entry)
    }

    /// Returns the argument that turns a kind off.
    pub(crate) fn end(kind: Kind) -> Vec<u8> {
        if kind == Kind::Settings { Note::Settings.with(END) } else { Note::Users.with(END) }
    }
}

fn encode_note(changes: &BTreeMap<Subject, Change>) -> Vec<u8> {
    let lines = changes
        .iter()
        .map(|(subject, change)| format!("{} {} {}\n", subject.name(), change.serial, change.value));
    Note::Settings.with(String::from_iter(lines))
}

fn encode_entry<'a>(changes: impl Iterator<Item = (&'a Subject, &'a Change)>) -> Vec<u8> {
    let lines = changes.map(|(subject, Change { serial, value })| {
        let name = quote(subject.user_name().unwrap_or_default());
        if value.is_empty() {
            format!("serial {serial}\ndelete {name}\n")
        } else {
            format!("serial {serial}\nuser {name} {value}\n")
        }
    });
    Note::Users.with(String::from_iter(lines))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn change(serial: u64, value: &str) -> Change {
        Change { serial, value: value.to_owned() }
    }

    #[test]
    fn changes_round_trip_with_any_bytes() {
        let rules = text_of_rules(&[b"on".to_vec(), b"~\"\xff\\".to_vec(), b"(~a db=1)".to_vec()]);
        let changes = vec![
            (Subject::user(b"\xfe'"), change(7, &rules)),
            (Subject::user(b"a\nuser b"), change(1, "")),
            (Subject::user(b""), change(2, "")),
            (Subject::DefaultUser, change(3, &rules)),
            (Subject::parse("notify-keyspace-events"), change(4, "")),
        ];
        let (mut first, mut copy) = (Logged::default(), Logged::default());
        first.encode(changes.clone()).for_each(|argument| first.apply_own(&argument));
        first.note().into_iter().chain(first.users()).for_each(|argument| copy.apply_own(&argument));
        for (subject, change) in changes {
            assert_eq!(copy.get(&subject), Some(&change));
            assert_eq!(Subject::parse(&subject.name()), subject);
        }
    }

    #[test]
    fn entries_without_serial_numbers_count_up() {
        let mut logged = Logged::default();
        logged.apply_own(b"TANIST-USERS:user \"a\" \"on\"\nlater kind\nuser default off\n");
        logged.apply_own(b"TANIST-USERS:delete \"a\"\n");
        assert_eq!(
            (logged.get(&Subject::user(b"a")), logged.get(&Subject::DefaultUser)),
            (Some(&change(2, "")), None)
        );
    }

    #[test]
    fn only_the_latest_deletions_are_kept() {
        let mut logged = Logged::default();
        for n in [0, 1, 0].into_iter().chain(2..=MAX_DELETED) {
            logged.apply(Kind::Users, format!("delete {n}").as_bytes());
        }
        assert!(logged.get(&Subject::user(b"0")).is_some());
        assert_eq!(
            (logged.subjects().count(), &logged.expired[..]),
            (MAX_DELETED, &[Subject::user(b"1")][..])
        );
    }
}
