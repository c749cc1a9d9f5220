//! Compares the lines of this node's files with the changes that it has recorded (see [`crate::group_settings`]).

use crate::group_settings::{Lines, Source, Stage, Subject, text_of};
use crate::node::Node;
use crate::output::{LogLevel, Outputs};
use tanist_config::{Origin, ServerConfig};
use tanist_replication::{GroupSetting, Overridden};
use tanist_types::Now;

impl Node {
    /// Records that the present directives and users are those of the files. Called when these have been read.
    pub(crate) fn note_files_read(&mut self) {
        let chosen = Subject::directives().filter(|(_, name)| self.config.is_chosen(name));
        let directives = chosen.filter_map(|(subject, name)| Some((subject, self.config.get(name)?)));
        self.group_settings.lines = directives.chain(self.user_values()).collect();
    }

    fn user_values(&self) -> impl Iterator<Item = (Subject, String)> {
        self.clients.users.iter().map(|user| (Subject::user(&user.name), text_of(Some(user))))
    }

    /// Gives a starting node the values that it had, except where its files were edited. Called before the data is loaded, because
    /// the eviction policy and the limits of the encodings decide how that is stored.
    pub fn take_recorded_settings(&mut self, now: Now, outs: &mut Outputs) {
        if std::mem::replace(&mut self.group_settings.stage, Stage::Recorded) == Stage::Recorded {
            return;
        }
        let (subjects, before) = (self.recorded_subjects(), self.saved_user_lines());
        self.group_settings.logged.unseen.extend(subjects.iter().cloned());
        self.override_lines(subjects, now, outs);
        self.close_early_logins(&before, outs);
    }

    /// Ends the start: takes the changes in the data files that the state file lacks.
    pub(crate) fn take_loaded_settings(&mut self, source: Source, now: Now, outs: &mut Outputs) {
        self.take_recorded_settings(now, outs);
        let before = self.saved_user_lines();
        self.take_logged_settings(source, now, outs);
        self.close_early_logins(&before, outs);
    }

    /// Closes the sessions of the users that have changed: during the start, a client could log in with a removed password.
    fn close_early_logins(&mut self, before: &Lines, outs: &mut Outputs) {
        let changed = self.user_values().filter(|(subject, value)| before.get(subject) != Some(value));
        let changed = Vec::from_iter(changed.map(|(subject, _)| subject));
        for name in changed.iter().filter_map(Subject::user_name) {
            for session in Vec::from_iter(self.clients.sessions.of_user(name)) {
                self.disconnect(session, outs);
            }
        }
    }

    /// Records that the present users are those of the ACL file, which was read again. Returns the subjects with a record.
    pub(crate) fn note_users_read(&mut self) -> Vec<Subject> {
        let lines = Lines::from_iter(self.user_values());
        self.replace_lines(lines, |subject| subject.user_name().is_some())
    }

    /// Puts the records of these subjects into effect, unless their lines have changed.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(crate) fn override_lines(&mut self, subjects: Vec<Subject>, now: Now, outs: &mut Outputs) {
        let mut values = Vec::new();
        for subject in subjects {
            let Some(record) = self.record_of(&subject).cloned() else { continue };
            if !subject.kind().is_on(&self.config) {
                self.repl.election.note_setting(subject.name(), None);
                continue;
            }
            let own = self.value_of(&subject);
            let is_untouched = match &record.overrides {
                Overridden::Line(line) => line.as_ref() == self.group_settings.lines.get(&subject),
                Overridden::Value(value) => *value == own,
            };
            let is_edited = !is_untouched && own.is_some_and(|own| own != record.value);
            if is_edited {
                let text = format!(
                    "The configuration of {} was edited, so it replaces the value that a command has set",
                    subject.name()
                );
                outs.log(LogLevel::Notice, text);
            } else {
                values.push((subject.clone(), record.value.clone()));
            }
            self.note_line(subject, record, is_edited);
        }
        self.put_settings(values, now, outs);
    }

    /// Records whether the present line of a subject is later than its record.
    fn note_line(&mut self, subject: Subject, record: GroupSetting, is_edited: bool) {
        // An edited line has another value than the record, so the next start finds a difference too.
        let line = if is_edited { Some(&record.value) } else { self.group_settings.lines.get(&subject) };
        let overrides = Overridden::Line(line.cloned());
        self.repl.election.note_setting(subject.name(), Some(GroupSetting { overrides, ..record }));
        _ = if is_edited {
            self.group_settings.edited.insert(subject)
        } else {
            self.group_settings.edited.remove(&subject)
        };
    }

    /// Returns the lines that the configuration file gets from a `CONFIG REWRITE` now.
    pub(crate) fn rewritten_lines(&self) -> Lines {
        let (default, mut lines) = (ServerConfig::default(), self.group_settings.lines.clone());
        // An option of the command line still overrides the file.
        for (subject, name) in
            Subject::directives().filter(|(_, name)| !self.config.lists.options.contains(name))
        {
            let value = self
                .config
                .get(name)
                .filter(|value| lines.contains_key(&subject) || default.get(name).as_ref() != Some(value));
            lines.extend(value.map(|value| (subject, value)));
        }
        if self.config.aclfile.is_empty() {
            let options = self.config.lists.users.iter().filter(|line| line.origin == Origin::Options);
            let fixed = Vec::from_iter(options.filter_map(|line| Some(Subject::user(line.args.first()?))));
            lines.retain(|subject, _| subject.user_name().is_none() || fixed.contains(subject));
            lines.extend(self.user_values().filter(|(subject, _)| !fixed.contains(subject)));
        }
        lines
    }

    /// Returns the lines that the ACL file gets from an `ACL SAVE` now.
    pub(crate) fn saved_user_lines(&self) -> Lines {
        self.user_values().collect()
    }

    /// Records that a file has got these lines for the subjects that it `has`. A value that a command has set on a replica is an
    /// edit from now on.
    pub(crate) fn note_lines_written(&mut self, lines: Lines, has: impl Fn(&Subject) -> bool) {
        for subject in self.replace_lines(lines, has) {
            let Some(record) = self.record_of(&subject).cloned() else { continue };
            let own = self.value_of(&subject);
            let is_saved =
                self.group_settings.lines.get(&subject).is_none_or(|line| Some(line) == own.as_ref());
            let is_edited = is_saved && own.is_some_and(|own| own != record.value);
            self.note_line(subject, record, is_edited);
        }
        self.repl.mark_dirty();
    }

    /// Replaces the lines of the subjects that a file `has`. Returns those of them with a record.
    fn replace_lines(&mut self, lines: Lines, has: impl Fn(&Subject) -> bool) -> Vec<Subject> {
        self.group_settings.lines.retain(|subject, _| !has(subject));
        self.group_settings.lines.extend(lines.into_iter().filter(|(subject, _)| has(subject)));
        self.recorded_subjects().into_iter().filter(has).collect()
    }
}
