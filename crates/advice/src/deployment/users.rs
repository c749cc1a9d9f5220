//! The users of a node in one spelling, so that a rewritten file equals the one that a person has typed.

use std::collections::{BTreeMap, BTreeSet};

use tanist_acl::Password;
use tanist_config::ServerConfig;
use tanist_config::choice::AclPubsubDefault;

use super::Node;
use super::logins::words;

/// The rules of each user, by its name.
type Users = BTreeMap<String, BTreeSet<String>>;

impl Node {
    /// Returns its enabled users, if they are known.
    pub(crate) fn users(&self) -> Option<Users> {
        let mut users = match &self.state {
            None if self.config.aclfile.is_empty() => of_file(&self.config),
            None => return None,
            Some(state) => state.users.as_ref()?.iter().filter_map(|line| listed(line)).collect(),
        };
        users.retain(|_, rules| rules.contains("on"));
        Some(users)
    }
}

/// Reads a line of `ACL LIST`.
fn listed(line: &str) -> Option<(String, BTreeSet<String>)> {
    let mut words = line.split(' ').skip(1);
    Some((words.next()?.to_owned(), in_effect(words)))
}

fn of_file(config: &ServerConfig) -> Users {
    let login = if config.requirepass.is_empty() { "nopass".to_owned() } else { hashed(&config.requirepass) };
    let mut users = Users::from([("default".to_owned(), in_effect(["on", &login, "~*", "&*", "+@all"]))]);
    let channels = (config.acl_pubsub_default == AclPubsubDefault::AllChannels).then_some("&*");
    for line in config.lists.users.iter().map(words) {
        let Some((name, rules)) = line.split_first() else { continue };
        users.insert(name.clone(), in_effect(channels.into_iter().chain(rules.iter().map(String::as_str))));
    }
    users
}

fn hashed(password: &str) -> String {
    format!("#{}", Password::of(&tanist_text::lossless::bytes(password)).hex())
}

/// Returns the rules that no later one has cancelled, without those that every new user has.
fn in_effect<'a>(words: impl IntoIterator<Item = &'a str>) -> BTreeSet<String> {
    let [mut state, mut logins, mut keys, mut channels, mut selectors] =
        [const { BTreeSet::<String>::new() }; 5];
    let only = |rule: &str| BTreeSet::from([rule.to_owned()]);
    let (mut commands, mut selector) = (Vec::new(), Vec::new());
    for word in words {
        if !selector.is_empty() || word.starts_with('(') {
            selector.push(word.trim_matches(['(', ')']));
            if word.ends_with(')') {
                let rules = Vec::from_iter(in_effect(std::mem::take(&mut selector)));
                selectors.insert(format!("({})", rules.join(" ")));
            }
            continue;
        }
        match (word, word.split_at_checked(1)) {
            ("" | "reset" | "alldbs" | "sanitize-payload" | "skip-sanitize-payload", _) => {}
            ("on" | "off", _) => state = only(word),
            ("nopass", _) => logins = only(word),
            ("resetpass", _) => logins.clear(),
            ("allkeys" | "~*", _) => keys = only("~*"),
            ("resetkeys", _) => keys.clear(),
            ("allchannels" | "&*", _) => channels = only("&*"),
            ("resetchannels", _) => channels.clear(),
            ("allcommands" | "+@all", _) => commands = vec!["+@all"],
            ("nocommands" | "-@all", _) => commands.clear(),
            (_, Some((sign @ (">" | "#"), secret))) => {
                logins.remove("nopass");
                logins.insert(if sign == ">" { hashed(secret) } else { word.to_owned() });
            }
            (_, Some(("~" | "%", _))) => _ = keys.insert(word.trim_start_matches("%RW").to_owned()),
            (_, Some(("&", _))) => _ = channels.insert(word.to_owned()),
            _ => commands.push(word),
        }
    }
    // Their order matters only between those that allow and those that deny.
    commands.chunk_by_mut(|a, b| a.starts_with('-') == b.starts_with('-')).for_each(<[_]>::sort_unstable);
    let commands = only(&commands.join(" "));
    [state, logins, keys, channels, commands, selectors].into_iter().flatten().collect()
}
