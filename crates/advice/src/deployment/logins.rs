//! Which logins a node is known to refuse, by its users or its file.

use tanist_acl::Password;
use tanist_config::choice::AclPubsubDefault;
use tanist_config::{ServerConfig, UserLine};
use tanist_protocol::HELLO_CHANNEL;
use tanist_text::glob;

use super::Node;

/// Returns the name of a user and its rules. Keywords and commands are in lower case, and a `reset` has removed what precedes it.
pub(super) fn words(line: &UserLine) -> Vec<String> {
    let mut words = Vec::new();
    for word in line.args.iter().map(|arg| String::from_utf8_lossy(arg)) {
        let is_text = words.is_empty() || word.starts_with(['>', '<', '~', '%', '&', '(']);
        if !is_text && word.eq_ignore_ascii_case("reset") {
            words.truncate(1);
        }
        words.push(if is_text { word.into_owned() } else { word.to_ascii_lowercase() });
    }
    words
}

impl Node {
    /// Returns the rules of a user, which are none if it does not exist; `None` if they are not known.
    fn rules_of(&self, user: &str) -> Option<Vec<String>> {
        let config = &self.config;
        let of_file = || {
            let lines = config.lists.users.iter().map(words);
            (config.aclfile.is_empty() && self.state.is_none()).then(|| lines.collect())
        };
        let listed = self.state.as_ref().and_then(|state| state.users.as_ref());
        let listed = listed.map(|lines| {
            lines.iter().map(|line| line.split(' ').skip(1).map(str::to_owned).collect()).collect()
        });
        let users: Vec<Vec<String>> = listed.or_else(of_file)?;
        let found = users.into_iter().rfind(|words| words.first().is_some_and(|name| name == user));
        Some(found.map(|words| words[1..].to_vec()).unwrap_or_default())
    }

    /// Whether the user `default` is known to lack commands or keys.
    pub(crate) fn restricts_default_user(&self) -> bool {
        let is_full = |rules: &Vec<String>| {
            let last = |names: &[&str]| rules.iter().rposition(|rule| names.contains(&rule.as_str()));
            // Other exclusions, such as `-@dangerous`, can have commands that change data too.
            let is_harmless =
                |rule: &str| ["-@all", "-@admin", "-config", "-debug", "-keys", "-shutdown"].contains(&rule);
            let excludes_writes = rules.iter().any(|rule| rule.starts_with('-') && !is_harmless(rule));
            last(&["+@all", "allcommands"]) > last(&["-@all", "nocommands"])
                && last(&["~*", "allkeys"]) > last(&["resetkeys"])
                && !excludes_writes
        };
        // The file counts at the next start.
        let saved = self
            .host()
            .and_then(|host| host.file.as_ref())
            .into_iter()
            .flat_map(|file| &file.config.lists.users);
        let mut saved = saved.map(words).filter(|words| words.first().is_some_and(|name| name == "default"));
        let all = [self.rules_of("default"), saved.next_back().map(|words| words[1..].to_vec())];
        all.iter().flatten().any(|rules| !rules.is_empty() && !is_full(rules))
    }

    /// Whether it is known not to have a user.
    pub(super) fn lacks_user(&self, user: &str) -> bool {
        user != "default" && self.rules_of(user).is_some_and(|rules| rules.is_empty())
    }

    /// Whether the certificate of a member with this password decides about its login. The certificates are not known.
    pub(crate) fn leaves_login_to_certificate(&self, password: &str) -> bool {
        password.is_empty()
            && self.setting("tls-auth-clients-user") != "off"
            // A container can get TLS from its environment.
            && (self.config.tls_port != 0 && self.config.tls_replication || self.has_own_disk)
    }

    /// Whether it is known to refuse a login. The user is empty for `default`, and the password for none.
    pub(crate) fn refuses(&self, user: &str, password: &str) -> bool {
        let is_default = ["", "default"].contains(&user);
        if is_default && self.admits_anybody() || self.leaves_login_to_certificate(password) {
            return false;
        }
        if self.has_renamed("auth") {
            return true;
        }
        let required = &self.config.requirepass;
        let rules = match self.rules_of(if is_default { "default" } else { user }) {
            Some(rules) if !rules.is_empty() || !is_default => rules,
            _ => {
                return is_default
                    && self.config.aclfile.is_empty()
                    && !required.is_empty()
                    && required != password;
            }
        };
        let hash = Password::of(&tanist_text::lossless::bytes(password)).hex();
        let is_on = rules
            .iter()
            .rfind(|rule| ["on", "off"].contains(&rule.as_str()))
            .is_some_and(|rule| rule == "on");
        let admits = |rule: &String| {
            rule == "nopass"
                || rule.strip_prefix('>') == Some(password)
                || rule.strip_prefix('#') == Some(&hash)
        };
        // A `user default` line overrides `requirepass`.
        !(is_on && rules.iter().rev().take_while(|rule| *rule != "resetpass").any(admits))
    }

    /// Returns the user and the password with which it logs in as a replica. Without a password, it names no user.
    pub(crate) fn replica_login(&self) -> (&str, &str) {
        let ServerConfig { masteruser, masterauth, .. } = &*self.config;
        (if masterauth.is_empty() { "" } else { masteruser }, masterauth)
    }

    /// Whether it is known to refuse the login of a replica. That also fails with a password for a node that has none.
    pub(crate) fn refuses_replica(&self, replica: &Node) -> bool {
        let ServerConfig { masteruser, masterauth, .. } = &*replica.config;
        // A container can get the password from its environment.
        let is_superfluous = masteruser.is_empty() && !masterauth.is_empty() && !self.has_own_disk;
        is_superfluous && self.config.aclfile.is_empty() && self.admits_anybody()
            || self.refuses(masteruser, masterauth)
    }

    /// Whether a user is known to lack one of the commands of a replica.
    pub(crate) fn denies_replication(&self, user: &str) -> bool {
        ["psync", "replconf"]
            .iter()
            .any(|command| self.denies(user, &[command, "@admin", "@slow", "@dangerous"]))
    }

    /// Whether the user of a sentinel is known to lack the channel or the commands with which sentinels find each other.
    pub(crate) fn denies_hellos(&self, user: &str) -> bool {
        let allows = |rule: &String| match rule.to_ascii_lowercase().as_str() {
            "allchannels" => Some(true),
            "resetchannels" => Some(false),
            _ => glob::matches(rule.strip_prefix('&')?.as_bytes(), HELLO_CHANNEL.as_bytes()).then_some(true),
        };
        let has_all = user == "default" || self.config.acl_pubsub_default == AclPubsubDefault::AllChannels;
        let rules = self.rules_of(user).filter(|rules| !rules.is_empty());
        rules.is_some_and(|rules| !rules.iter().rev().find_map(allows).unwrap_or(has_all))
            || [["publish", "@pubsub", "@fast"], ["subscribe", "@pubsub", "@slow"]]
                .iter()
                .any(|names| self.denies(user, names))
    }

    /// Returns the commands for monitoring and promotion that the user of a sentinel is known to lack.
    pub(crate) fn denied_to_sentinel(&self, user: &str) -> Vec<&'static str> {
        const NEEDED: [&[&str]; 7] = [
            &["ping", "@fast", "@connection"],
            &["info", "@slow", "@dangerous"],
            &["slaveof", "@admin", "@slow", "@dangerous"],
            &["multi", "@fast", "@transaction"],
            &["exec", "@slow", "@transaction"],
            &["config", "config|rewrite", "@admin", "@slow", "@dangerous"],
            &["client", "client|kill", "@admin", "@slow", "@dangerous", "@connection"],
        ];
        // Tanist promotes with a command of its own, which either of these rules or the permission for `SLAVEOF` allows.
        let allows = |rule: &String| {
            ["+tanist", "+replicaof"].iter().any(|own| rule.to_ascii_lowercase().starts_with(own))
        };
        let needed = match self.member.is_tanist() {
            true if self.rules_of(user).iter().flatten().any(allows) => &NEEDED[..2],
            true => &NEEDED[..3],
            false => &NEEDED,
        };
        needed.iter().filter(|names| self.denies(user, names)).map(|names| names[0]).collect()
    }

    /// Whether a user is known to lack `CLIENT SETNAME`, by which the connections of sentinels are recognised.
    pub(crate) fn denies_naming(&self, user: &str) -> bool {
        self.denies(user, &["client", "client|setname", "@slow", "@connection"])
    }

    /// Whether a user is known to lack the command with which sentinels ask for votes.
    pub(super) fn denies_votes(&self, user: &str) -> bool {
        self.denies(user, &["sentinel", "sentinel|is-master-down-by-addr", "@admin", "@slow", "@dangerous"])
    }

    /// `names` are a command and its categories.
    fn denies(&self, user: &str, names: &[&str]) -> bool {
        let allows = |rule: &String| match rule.to_ascii_lowercase().as_str() {
            "allcommands" => Some(true),
            "nocommands" => Some(false),
            rule => {
                let (sign, name) = rule.split_at_checked(1).filter(|(sign, _)| ["+", "-"].contains(sign))?;
                (name == "@all" || names.contains(&name)).then_some(sign == "+")
            }
        };
        let rules = self.rules_of(user).filter(|rules| !rules.is_empty());
        rules.is_some_and(|rules| rules.iter().rev().find_map(allows) != Some(true))
    }
}
