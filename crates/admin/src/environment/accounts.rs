//! The users as which a command logs in, and their passwords from the variables and the topology file.

use clap::Args;
use tanist_client::{Account, LOGIN};
use tanist_topology::Kind;
use tanist_topology::directives::words;

use super::Group;

/// Options for a group whose user `default` is switched off or lacks permissions.
#[derive(Args, Clone, Debug, Default)]
pub struct Users {
    /// Log in to the nodes as this user, which needs all permissions [default: TANIST_USER, or default]
    #[arg(long, help_heading = LOGIN)]
    pub(crate) user: Option<String>,
    /// Log in to the sentinels as this user, which needs all permissions [default: TANIST_SENTINEL_USER, or default]
    #[arg(long, value_name = "USER", help_heading = LOGIN)]
    pub(crate) sentinel_user: Option<String>,
}

impl Users {
    /// Returns the options of a command that logs in to nodes only.
    pub(crate) fn of_nodes(user: Option<String>) -> Users {
        Users { user, sentinel_user: None }
    }

    /// Returns these options, with this user for one kind of member unless they name one.
    pub(crate) fn or(&self, kind: Kind, user: Option<&str>) -> Users {
        let mut users = self.clone();
        let option = if kind == Kind::Node { &mut users.user } else { &mut users.sentinel_user };
        *option = option.take().or(user.map(str::to_owned));
        users
    }

    /// Returns the options as arguments of a command.
    pub fn arguments(&self) -> impl Iterator<Item = &str> {
        let all = [("--user", &self.user), ("--sentinel-user", &self.sentinel_user)];
        all.into_iter().filter_map(|(option, user)| Some([option, user.as_deref()?])).flatten()
    }

    /// Returns the account for members of this kind. `group` has the passwords of the environment variables.
    pub fn account(&self, kind: Kind, group: &Group) -> Account {
        self.account_with(kind, group, &|name| std::env::var(name).ok())
    }

    fn account_with(&self, kind: Kind, group: &Group, variable: &dyn Fn(&str) -> Option<String>) -> Account {
        let (option, prefix) = match kind {
            Kind::Node => (&self.user, "TANIST"),
            Kind::Sentinel => (&self.sentinel_user, "TANIST_SENTINEL"),
        };
        let variable = |name| variable(&format!("{prefix}_{name}")).filter(|value| !value.is_empty());
        let user = option.clone().or_else(|| variable("USER")).filter(|user| user != "default");
        // The user's line in a topology file has the rank that `requirepass` has for the user `default`.
        let is_given = variable("PASSWORD").or_else(|| variable("PASSWORD_FILE")).is_some();
        let lines = group.topology.directives.lines(kind);
        let of_file = user.as_deref().filter(|_| !is_given).and_then(|user| password_in(lines, user));
        Account { user, password: of_file.or(group.default_account(kind).password) }
    }
}

/// Returns the last plain-text password that these directives give the user.
fn password_in(lines: &[String], user: &str) -> Option<String> {
    lines.iter().rev().find_map(|line| match words(line).ok()?.as_slice() {
        [directive, name, rules @ ..] if directive.eq_ignore_ascii_case("user") && name == user => {
            rules.iter().rev().find_map(|rule| rule.strip_prefix('>').map(str::to_owned))
        }
        _ => None,
    })
}

impl Group {
    /// Returns the account of the user `default` on members of this kind.
    pub(crate) fn default_account(&self, kind: Kind) -> Account {
        Account::with_password(match kind {
            Kind::Node => self.password.as_deref(),
            // A sentinel without a password of its own takes that of its nodes.
            Kind::Sentinel => self.sentinel_password.as_deref().or(self.password.as_deref()),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn option_precedes_variable_and_variable_precedes_file() {
        let account = |option: Option<&str>, kind, variables: &[(&str, &str)]| {
            let variable =
                |name: &str| variables.iter().find(|(n, _)| *n == name).map(|(_, v)| (*v).to_owned());
            let mut group = Group::read_for_client(&variable).unwrap();
            group.topology.directives.node.push("user admin on >filed +@all".into());
            let users = Users { user: option.map(Into::into), sentinel_user: None };
            let Account { user, password } = users.account_with(kind, &group, &variable);
            format!("{}:{}", user.unwrap_or_default(), password.unwrap_or_default())
        };
        let (user, cli) = (("TANIST_USER", "ops"), ("REDISCLI_AUTH", "cli"));
        assert_eq!(account(None, Kind::Node, &[user, cli]), "ops:cli");
        assert_eq!(account(Some("default"), Kind::Node, &[user, cli]), ":cli");
        assert_eq!(account(Some("admin"), Kind::Node, &[user, cli]), "admin:filed");
        assert_eq!(account(Some("admin"), Kind::Node, &[("TANIST_PASSWORD", "given")]), "admin:given");
        assert_eq!(account(Some("admin"), Kind::Sentinel, &[user, cli]), ":cli");
        assert_eq!(account(None, Kind::Sentinel, &[("TANIST_SENTINEL_USER", "s"), cli]), "s:cli");
    }
}
