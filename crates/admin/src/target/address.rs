//! The addresses on a command line: `HOST[:PORT]`, a list of them, or URLs as `redis-cli -u` takes them.
//!
//! No error repeats the text, because a mistaken one may contain a password. The parser is not that of a library, since
//! these URLs are not those of RFC 3986: they may list several hosts, and their passwords are rarely encoded.

use std::ffi::OsStr;
use std::net::Ipv6Addr;

use clap::builder::TypedValueParser;
use clap::error::ErrorKind;
use percent_encoding::percent_decode_str;
use tanist_client::Account;
use tanist_topology::{Endpoint, Kind};

use crate::output::SCHEMES;

/// Members of one group or cluster, and what their URL says about connections.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Addresses {
    /// Each is `HOST:PORT`. The list is never empty.
    pub(crate) members: Vec<String>,
    pub(crate) account: Account,
    pub(crate) has_tls: bool,
}

impl Addresses {
    /// Returns the address of one member, which is not checked.
    pub(crate) fn of(member: &str) -> Addresses {
        Addresses { members: vec![member.to_owned()], ..Addresses::default() }
    }

    /// Parses a list. Members without a port get the default one of this kind.
    pub(crate) fn parse(text: &str, kind: Kind) -> Result<Addresses, &'static str> {
        // A password may contain commas, so only a scheme begins the next URL.
        let next = text.match_indices(',').map(|(at, _)| at).find(|at| scheme(&text[at + 1..]).is_some());
        let mut all = parse_url(&text[..next.unwrap_or(text.len())], kind)?;
        if let Some(at) = next {
            let others = Addresses::parse(&text[at + 1..], kind)?;
            if (&others.account, others.has_tls) != (&all.account, all.has_tls) {
                return Err("all URLs of a list need the same scheme, user and password");
            }
            all.members.extend(others.members);
        }
        Ok(all)
    }
}

/// Returns whether the scheme of a URL stands for TLS, and the text after it.
fn scheme(text: &str) -> Option<(bool, &str)> {
    SCHEMES.into_iter().find_map(|(name, has_tls)| {
        let (start, rest) = text.split_at_checked(name.len())?;
        start.eq_ignore_ascii_case(name).then_some((has_tls, rest))
    })
}

fn parse_url(text: &str, kind: Kind) -> Result<Addresses, &'static str> {
    let members = |list: &str| list.split(',').map(|one| member(one.trim(), kind)).collect::<Result<_, _>>();
    let Some((has_tls, rest)) = scheme(text) else {
        if text.contains("://") {
            return Err("a URL must begin with redis:// or rediss://");
        }
        return Ok(Addresses { members: members(text)?, ..Addresses::default() });
    };
    let (login, rest) = rest.rsplit_once('@').unwrap_or(("", rest));
    let (list, database) = rest.split_once('/').unwrap_or((rest, ""));
    if rest.contains('?') || !database.bytes().all(|byte| byte.is_ascii_digit()) {
        return Err("only the number of a database may follow the port of a URL");
    }
    // As for `redis-cli`, a single word is the password.
    let (user, password) = login.split_once(':').unwrap_or(("", login));
    let decoded = |text| match percent_decode_str(text).decode_utf8() {
        Ok(text) => Ok(Some(text.into_owned()).filter(|text| !text.is_empty())),
        Err(_) => Err("the user and the password must be UTF-8; write a percent sign as %25"),
    };
    let account = Account { user: decoded(user)?, password: decoded(password)? };
    Ok(Addresses { members: members(list)?, account, has_tls })
}

/// Returns `HOST:PORT` for the address of one member, with an IPv6 address in brackets.
fn member(text: &str, kind: Kind) -> Result<String, &'static str> {
    let is_name =
        |text: &str| !text.is_empty() && text.chars().all(|c| c.is_alphanumeric() || "._-".contains(c));
    let is_ipv6 = |text: &str| {
        let (ip, interface) = text.split_once('%').unwrap_or((text, "0"));
        ip.parse::<Ipv6Addr>().is_ok() && is_name(interface)
    };
    let (host, port) = match text.rsplit_once(':') {
        _ if text.ends_with(']') => (text, None),
        // Sentinels list IPv6 addresses without brackets, so their `::1:5000` has a port.
        Some((host, port)) if !is_ipv6(text) || kind == Kind::Sentinel && is_ipv6(host) => (host, Some(port)),
        _ => (text, None),
    };
    let host = host.strip_prefix('[').and_then(|host| host.strip_suffix(']')).unwrap_or(host);
    match port.map_or(Ok(kind.default_port()), str::parse) {
        Ok(port) if is_name(host) || is_ipv6(host) => {
            Ok(crate::cluster::address_of(&Endpoint::new(host, port)))
        }
        _ => Err("expected HOST:PORT"),
    }
}

/// Parses the value of an option, and leaves the value out of the error.
#[derive(Clone)]
pub(crate) struct Discreet<T>(fn(&str) -> Result<T, &'static str>);

/// Parsers of lists or URLs.
pub(crate) const NODES: Discreet<Addresses> = Discreet(|text| Addresses::parse(text, Kind::Node));
pub(crate) const SENTINELS: Discreet<Addresses> = Discreet(|text| Addresses::parse(text, Kind::Sentinel));
/// The parser of the address or URL of one node.
pub(crate) const ONE_NODE: Discreet<Addresses> = Discreet(|text| {
    let node = Addresses::parse(text, Kind::Node)?;
    if node.members.len() == 1 { Ok(node) } else { Err("expected one node") }
});
/// The parser of the address of one node, which adds the default port.
pub(crate) const NODE: Discreet<String> = Discreet(|text| member(text, Kind::Node));
/// The parser of an address or id that stays as it is, because a missing port has a meaning.
pub(crate) const HOST: Discreet<String> = Discreet(|text| {
    if text.contains(['@', '/', '=']) { Err("expected HOST or HOST:PORT") } else { Ok(text.to_owned()) }
});

impl<T: Clone + Send + Sync + 'static> TypedValueParser for Discreet<T> {
    type Value = T;

    fn parse_ref(
        &self,
        command: &clap::Command,
        option: Option<&clap::Arg>,
        value: &OsStr,
    ) -> Result<T, clap::Error> {
        value.to_str().ok_or("expected UTF-8").and_then(self.0).map_err(|why| {
            let option = option.map(ToString::to_string).unwrap_or_default();
            command.clone().error(ErrorKind::ValueValidation, format!("invalid value for '{option}': {why}"))
        })
    }
}

#[cfg(test)]
mod tests {
    use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;
    use crate::output::without_passwords;

    fn members(text: &str, kind: Kind) -> String {
        Addresses::parse(text, kind).unwrap().members.join(" ")
    }

    #[test]
    fn member_without_a_port_gets_the_default_of_its_kind() {
        let list = "10.0.0.1,[::1], a:1,[::1]:1,fd00::1,::1:5000";
        let common = |port| format!("10.0.0.1:{port} [::1]:{port} a:1 [::1]:1 [fd00::1]:{port}");
        assert_eq!(members(list, Kind::Sentinel), common(26379) + " [::1]:5000");
        assert_eq!(members(list, Kind::Node), common(6379) + " [::1:5000]:6379");
        assert_eq!(members("redis://a/0,REDIS://b:1,c/", Kind::Node), "a:6379 b:1 c:6379");
    }

    #[test]
    fn single_word_before_the_host_is_the_password() {
        let account = Addresses::parse("redis://secret@a", Kind::Node).unwrap().account;
        assert_eq!(account, Account::with_password(Some("secret")));
    }

    #[test]
    fn malformed_addresses_are_refused() {
        let lists = ["", "a,", ":1", "a:65536", "a:b:c", "a b", "u:p@a", "a:1,password=p", "http://a"];
        let urls = ["redis://", "redis://:p", "redis://a?password=p", "redis://a/x", "redis://:%ff@a"];
        for text in lists.into_iter().chain(urls).chain(["redis://a,rediss://b", "redis://p@a,redis://b"]) {
            assert!(Addresses::parse(text, Kind::Node).is_err(), "{text}");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn url_is_read_as_it_was_written(
            has_tls: bool,
            user in "\\PC{0,8}",
            password in "[ -$&-~]{1,16}",
            is_encoded: bool,
            members in prop::collection::vec("([a-z][a-z0-9.-]{0,9}|\\[fd00::[1-9]\\]):[1-9][0-9]{0,3}", 1..4),
            database in "(/[0-9]{0,2})?",
        ) {
            let encoded = |text| utf8_percent_encode(text, NON_ALPHANUMERIC).to_string();
            let written = if is_encoded { encoded(&password) } else { password.clone() };
            let scheme = if has_tls { "rediss" } else { "redis" };
            let url = format!("{scheme}://{}:{written}@{}{database}", encoded(&user), members.join(","));
            let shown = without_passwords(&format!("a {}\nb", url.replace(' ', "")));
            prop_assert_eq!(shown, format!("a {scheme}://***@{}{database}\nb", members.join(",")));
            let account = Account { user: Some(user).filter(|user| !user.is_empty()), password: Some(password) };
            prop_assert_eq!(Addresses::parse(&url, Kind::Node), Ok(Addresses { members, account, has_tls }));
        }

        #[test]
        fn accepted_member_has_a_port_and_no_login(text in "(rediss?://|[a1é@:,/%\\[\\]? ]|::1){0,10}") {
            for member in Addresses::parse(&text, Kind::Sentinel).into_iter().flat_map(|all| all.members) {
                prop_assert!(member.rsplit(':').next().unwrap().parse::<u16>().is_ok());
                prop_assert!(!member.contains(['@', '/', ' ', '?']), "{}", member);
            }
        }
    }
}
