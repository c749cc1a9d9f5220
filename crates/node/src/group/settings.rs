//! Keeps the replicated directives and users of this node and of its log the same (see [`crate::group_settings`]).

use crate::clients::acl::{DEFAULT, User, surroundings};
use crate::group_settings::{Change, Kind, Logged, Source, Subject, is_later, text_of};
use crate::node::Node;
use crate::output::{LogLevel, Outputs};
use std::collections::BTreeSet;
use tanist_config::{Directive, REPLICATED, ServerConfig};
use tanist_replication::{GroupSetting, Overridden};
use tanist_text::words::split;
use tanist_types::{DbIndex, Now};

impl Node {
    /// Applies the body of a note with directives or users.
    pub(crate) fn apply_settings_note(&mut self, kind: Kind, body: &[u8]) {
        let has_ended = self.group_settings.logged.apply(kind, body);
        if !self.group_settings.logged.unseen.is_empty() {
            self.repl.mark_dirty();
        }
        if !has_ended {
            return;
        }
        self.forget_settings(|subject| subject.kind() == kind);
        // The data files show an earlier state, which must not change the configuration.
        if !self.log.is_starting && !self.log.is_replaying && self.is_replica() {
            match kind {
                Kind::Settings => self.config.replicate_settings = false,
                Kind::Users => self.config.replicate_users = false,
            }
        }
    }

    /// Records a `CONFIG SET` that leads to `next`. That of a replica is never logged, so a mistake there does not spread.
    pub(crate) fn note_setting_command(&mut self, directives: &[&'static Directive], next: &ServerConfig) {
        for name in directives.iter().map(|directive| directive.name) {
            if name == "requirepass" {
                self.note_change(Subject::DefaultUser);
            } else if REPLICATED.contains(&name) {
                self.note_change(Subject::parse(name));
            }
        }
        for kind in [Kind::Settings, Kind::Users] {
            let (was_on, is_on) = (kind.is_on(&self.config), kind.is_on(next));
            if was_on && !is_on {
                self.forget_settings(|subject| subject.kind() == kind);
                self.group_settings.ending.extend((!self.is_replica()).then_some(kind));
            } else if is_on && !was_on {
                self.resume_replication_of(kind);
            }
        }
    }

    /// A primary sends all users, because it has not logged their changes. A replica takes what it has ignored.
    fn resume_replication_of(&mut self, kind: Kind) {
        let is_replica = self.is_replica();
        let settings = &mut self.group_settings;
        settings.ending.remove(&kind);
        let logged =
            Vec::from_iter(settings.logged.subjects().filter(|subject| subject.kind() == kind).cloned());
        if is_replica {
            return settings.logged.unseen.extend(logged);
        }
        let users =
            self.clients.users.iter().filter(|_| kind == Kind::Users).map(|user| Subject::user(&user.name));
        settings.unlogged.extend(users.filter(|subject| *subject != Subject::DefaultUser).chain(logged));
    }

    /// Records that a command has changed a subject. A primary logs it as soon as it can.
    pub(crate) fn note_change(&mut self, subject: Subject) {
        if self.is_replica() {
            self.group_settings.unlogged.remove(&subject);
        } else {
            self.group_settings.unlogged.insert(subject);
            self.repl.mark_dirty();
        }
    }

    /// Returns the values that commands have changed, if this primary can log them now and expect their commit.
    pub(crate) fn take_changes_to_commit(&mut self) -> Vec<(Subject, String)> {
        let is_free = !self.log.is_starting && self.accepts_note() && self.may_append_users();
        let is_served = self.repl.commits_by_quorum(&self.log) && !self.commit.has_lost_majority();
        if !is_free
            || !is_served
            || self.log.rewrites.is_switching()
            || !self.group_settings.ending.is_empty()
        {
            return Vec::new();
        }
        let subjects = std::mem::take(&mut self.group_settings.unlogged).into_iter();
        let due = subjects.filter(|subject| subject.kind().is_on(&self.config));
        due.filter_map(|subject| self.value_of(&subject).map(|value| (subject, value))).collect()
    }

    /// Applies the changes that have arrived, and logs those of a primary.
    #[inline]
    pub(super) fn tend_settings(&mut self, now: Now, outs: &mut Outputs) {
        let settings = &self.group_settings;
        let has_own =
            !(settings.unlogged.is_empty() && settings.edited.is_empty() && settings.ending.is_empty());
        let is_due = has_own || !settings.logged.unseen.is_empty();
        if is_due && !self.log.is_starting && !self.is_loading() && !self.scripting.is_suspended() {
            self.align_settings(now, outs);
        }
    }

    #[cold]
    fn align_settings(&mut self, now: Now, outs: &mut Outputs) {
        let is_current =
            self.repl.role.upstream().is_some_and(|up| {
                up.link.is_streaming() && !up.copies_back() && !up.catches_up(self.log.end())
            });
        self.take_logged_settings(if is_current { Source::Primary } else { Source::Past }, now, outs);
        if is_current {
            self.group_settings.unlogged.clear();
            self.group_settings.ending.clear();
        } else if !self.is_replica() && self.accepts_note() && self.log.effects.is_empty() {
            self.log_own_settings(outs);
        }
    }

    /// Takes the changes of the log that are later than the records. The others stay unseen.
    pub(super) fn take_logged_settings(&mut self, source: Source, now: Now, outs: &mut Outputs) {
        for subject in std::mem::take(&mut self.group_settings.logged.expired) {
            self.record_setting(&subject, None);
        }
        let is_tanist = self.repl.role.upstream().is_some_and(|up| up.primary_state().is_some());
        let mut values = Vec::new();
        for subject in std::mem::take(&mut self.group_settings.logged.unseen) {
            let (change, record) =
                (self.group_settings.logged.get(&subject).cloned(), self.record_of(&subject));
            match (change, record) {
                _ if !subject.kind().is_on(&self.config) => {}
                (Some(change), _) if is_later(&subject, &change, record, source) => {
                    self.record_setting(&subject, Some(change.clone()));
                    values.push((subject, change.value));
                }
                (Some(change), Some(record)) if change.is_recorded_as(record) => {}
                (None, None) => {}
                // The group has never had this change. Redis has no users in its log, so there the node keeps its own.
                (None, Some(_)) if source == Source::Primary => {
                    self.record_setting(&subject, None);
                    if is_tanist && matches!(subject, Subject::User(_)) {
                        let own = self.group_settings.lines.get(&subject).cloned().unwrap_or_default();
                        values.push((subject, own));
                    }
                }
                // The primary logs its own value, so that its replicas do not take that of the backup either.
                (_, record) if source == Source::Backup || record.is_none() => {
                    _ = self.group_settings.edited.insert(subject)
                }
                _ => _ = self.group_settings.logged.unseen.insert(subject),
            }
        }
        self.put_settings(values, now, outs);
    }

    /// Logs the commands and edits that are not in the log, and the records that it lacks after a restore.
    fn log_own_settings(&mut self, outs: &mut Outputs) {
        // A standalone node has no successor, and must not get a past before it joins a group.
        let is_in_group = self.repl.election.durable().log.identity.is_some();
        let is_due = |subject: &Subject| is_in_group || matches!(subject, Subject::User(_));
        let settings = &mut self.group_settings;
        let take = |subjects: &mut BTreeSet<Subject>| BTreeSet::from_iter(subjects.extract_if(.., is_due));
        let (own, recorded) =
            (&take(&mut settings.unlogged) | &take(&mut settings.edited), take(&mut settings.logged.unseen));
        let ending = std::mem::take(&mut settings.ending);
        let recorded = recorded
            .difference(&own)
            .filter_map(|one| Some((one.clone(), self.record_of(one)?.value.clone())));
        let values =
            own.iter().filter_map(|subject| Some((subject.clone(), self.value_of(subject)?))).chain(recorded);
        let values = Vec::from_iter(values.filter(|(subject, _)| subject.kind().is_on(&self.config)));
        let db = self.log.selected_db();
        let has_past = is_in_group || self.group_settings.logged.subjects().next().is_some();
        for kind in ending.into_iter().filter(|_| has_past) {
            self.log_settings_note(db, &Logged::end(kind));
        }
        self.log_settings(values, db);
        if !self.log.effects.is_empty() {
            outs.log(LogLevel::Verbose, "Changes of settings or users were logged");
            self.log.commit_effects();
            self.stats.dirty_since_save += 1;
        }
    }

    /// Adds values that this primary has to the entry that is being built.
    pub(crate) fn log_settings(&mut self, values: Vec<(Subject, String)>, db: DbIndex) {
        for argument in self.record_changes(values) {
            self.log_settings_note(db, &argument);
        }
    }

    /// Replaces the values of a backup by this node's own in the snapshots of a restore. The log is frozen while the replicas copy
    /// those, and one of them may be elected before this node has logged anything.
    pub(crate) fn replace_settings_of_backup(&mut self) {
        let edited = self.group_settings.edited.iter().filter(|subject| subject.kind().is_on(&self.config));
        let values = edited.filter_map(|subject| Some((subject.clone(), self.value_of(subject)?))).collect();
        for argument in self.record_changes(values) {
            self.group_settings.logged.apply_own(&argument);
        }
    }

    /// Records these values as the latest changes. Returns the arguments of the notes that have them.
    fn record_changes(&mut self, values: Vec<(Subject, String)>) -> Vec<Vec<u8>> {
        let mut changes = Vec::new();
        for (subject, value) in values {
            let logged = self.group_settings.logged.get(&subject).map(|change| change.serial);
            let last = logged.max(self.record_of(&subject).map(|record| record.serial));
            let change = Change { serial: last.unwrap_or(0).saturating_add(1), value };
            self.record_setting(&subject, Some(change.clone()));
            changes.push((subject, change));
        }
        self.group_settings.logged.encode(changes).collect()
    }

    fn log_settings_note(&mut self, db: DbIndex, argument: &[u8]) {
        self.log.add_effect(db, &[b"PING", argument]);
        self.group_settings.logged.apply_own(argument);
    }

    pub(super) fn record_of(&self, subject: &Subject) -> Option<&GroupSetting> {
        self.repl.election.durable().settings.get(&subject.name())
    }

    /// Returns all subjects with a record.
    pub(super) fn recorded_subjects(&self) -> Vec<Subject> {
        self.repl.election.durable().settings.keys().map(|name| Subject::parse(name)).collect()
    }

    /// Records that a change overrides the present line of its subject, or that none does.
    fn record_setting(&mut self, subject: &Subject, change: Option<Change>) {
        let overrides = Overridden::Line(self.group_settings.lines.get(subject).cloned());
        let record = change.map(|Change { serial, value }| GroupSetting { serial, value, overrides });
        self.repl.election.note_setting(subject.name(), record);
        self.group_settings.edited.remove(subject);
        self.repl.mark_dirty();
    }

    /// Makes the present values of these subjects the node's own, which last until its next start unless it saves them.
    pub(crate) fn forget_settings(&mut self, is_meant: impl Fn(&Subject) -> bool) {
        if !self.log.is_starting {
            self.recorded_subjects()
                .iter()
                .filter(|one| is_meant(one))
                .for_each(|one| self.record_setting(one, None));
        }
    }

    /// Returns the present value of a subject; `None` for a directive of a later version.
    pub(super) fn value_of(&self, subject: &Subject) -> Option<String> {
        match subject.user_name() {
            Some(name) => Some(text_of(self.clients.users.get(name).map(|user| &**user))),
            None => self.config.get(&subject.name()).filter(|_| REPLICATED.contains(&&*subject.name())),
        }
    }

    /// Gives subjects these values. A primary cannot change other directives than the replicated ones.
    pub(super) fn put_settings(&mut self, mut values: Vec<(Subject, String)>, now: Now, outs: &mut Outputs) {
        values.retain(|(subject, value)| self.value_of(subject).is_some_and(|own| own != *value));
        let mut config = None;
        for (subject, value) in &values {
            match subject.user_name() {
                Some(name) => self.put_user(name, value, outs),
                None => {
                    let (name, old) = (subject.name(), self.value_of(subject).unwrap_or_default());
                    let config = config.get_or_insert_with(|| Box::new(self.config.clone()));
                    if config.set(&name, &[value]).is_ok() {
                        outs.log(
                            LogLevel::Notice,
                            format!("{name} is '{value}' instead of '{old}', as it was set on the primary"),
                        );
                    }
                }
            }
        }
        self.adopt_users(values.iter().filter_map(|(subject, _)| subject.user_name()), outs);
        if let Some(config) = config {
            self.configure(config, now, outs);
        }
    }

    /// Keeps the present passwords of `default` if the log has none, and this node's files have one. Other hosts may reach this
    /// node although they cannot reach its primary.
    fn with_own_password(&self, mut user: User) -> User {
        let line = self.group_settings.lines.get(&Subject::DefaultUser);
        let is_open = line.is_none_or(|rules| rules.split(' ').any(|rule| rule == "nopass"));
        if *user.name == *DEFAULT && user.no_password && !is_open {
            let own = self.clients.users.default();
            (user.no_password, user.passwords) = (own.no_password, own.passwords.clone());
        }
        user
    }

    /// A user with a rule that is invalid here cannot log in: without the rule, it might have more permissions than intended.
    fn put_user(&mut self, name: &[u8], value: &str, outs: &mut Outputs) {
        let rules = split(value.as_bytes()).unwrap_or_default();
        match User::from_words(name, &rules, surroundings(&self.table, &self.config)) {
            Ok(_) if rules.is_empty() => _ = self.clients.users.remove(name),
            Ok(user) => _ = self.clients.users.put(self.with_own_password(user)),
            Err(why) => {
                let shown = String::from_utf8_lossy(name);
                outs.log(
                    LogLevel::Warning,
                    format!("The replicated user '{shown}' cannot log in on this node: {why}"),
                );
                self.clients.users.put(User::without_permissions(name, false));
            }
        }
    }
}
