//! The rules about the logins of replicas and sentinels. These keep their connections when a password or a permission changes,
//! so a mistake shows only in the next failover.

use std::collections::BTreeSet;

use super::Severity::Critical;
use super::sentinels::views;
use super::successors::unless_foreign;
use super::{Effect, Fix, Found, PASSWORD, Rule, quoted};
use crate::case::Case;
use crate::deployment::{Listed, Node};

pub(super) const RULES: &[Rule] = &[
    Rule::new("cannot-rejoin", cannot_rejoin, [
        "After a failover, every other node must log in to the new primary.",
        "Give every node, the primary too, the password of the others as `masterauth`.",
        "operate/security.md#passwords-and-users",
    ]),
    Rule::new("failover-command-missing", command_missing, [
        "Sentinels and replicas cannot do their work without these commands.",
        "Remove the `rename-command` lines for these commands from the nodes, and `sentinel rename-command` from the sentinels with them. Deny the commands to applications with ACL rules instead. Allow them to the user of the sentinels.",
        "operate/security.md#limit-what-clients-can-do",
    ]).spoiling_replicas(),
    Rule::new("sentinel-cannot-log-in", cannot_log_in, [
        "A sentinel takes a member that refuses it for down, and cannot promote it or get its vote.",
        "Give the sentinels the passwords of the nodes and of each other, and check the network between them.",
        "operate/security.md#passwords-and-users",
    ]).spoiling_replicas(),
];

fn cannot_rejoin(case: &Case<'_>, found: &mut Found) {
    for node in case.replicated() {
        let (user, own) = node.replica_login();
        // A connected replica shows which password works for a named user.
        let shows_other = |other: &Node| {
            let is_connected = other.state.is_some() && !other.is_primary && other.is_in_sync();
            is_connected
                && node.is_primary
                && other.config.masteruser == user
                && other.config.masterauth != own
        };
        let objects = |other: &Node| {
            let is_known = user.is_empty()
                || other.state.is_some()
                || !other.has_own_disk && !other.config.replicate_users;
            is_known && other.refuses(user, own) || !user.is_empty() && shows_other(other)
        };
        let shard = case.shards.iter().filter(|shard| shard[0].shard == node.shard).flatten();
        let others = shard.filter(|other| !std::ptr::eq(**other, node) && other.member.is_up());
        // One that may become its primary comes last.
        if let Some(other) =
            others.clone().filter(|other| objects(other)).max_by_key(|other| other.may_lead())
        {
            let evidence =
                if own.is_empty() { "it has no masterauth" } else { "its masterauth is another one" };
            let fix = unless_foreign(&[node], Fix::set("masterauth", PASSWORD));
            // The nodes of a cluster accept further passwords of each other.
            let effect =
                if node.is_primary || case.deployment.is_cluster { Effect::Surprise } else { Effect::Defect };
            found
                .at(node, Critical, format!("other nodes require a password, but {evidence}"), fix)
                .causes(other.may_lead().then_some(effect));
        }
        let needs_tls =
            |other: &&&Node| other.may_lead() && !other.is_config_hidden && other.config.port == 0;
        if !node.config.tls_replication && others.clone().any(|other| needs_tls(&other)) {
            let evidence =
                "it has tls-replication no, so it cannot become a replica of the nodes that accept only TLS";
            found.at(node, Critical, evidence, Fix::set("tls-replication", "yes")).causes(Effect::Defect);
        }
    }
}

fn command_missing(case: &Case<'_>, found: &mut Found) {
    let has_sentinels = !case.deployment.sentinels.is_empty();
    let replicated = case.shards.iter().filter(|shard| shard.len() > 1);
    for (shard, node) in replicated.flat_map(|shard| shard.iter().map(move |node| (shard, node))) {
        let is_classic = case.sentinels().any(|sentinel| !sentinel.member.is_tanist());
        let of_sentinels: &[&str] = match node.member.is_tanist() {
            true if !is_classic => &["tanist"],
            _ if has_sentinels => &["slaveof", "config", "client", "multi", "exec"],
            _ => &[],
        };
        let of_monitoring: &[&str] =
            if has_sentinels { &["ping", "info", "publish", "subscribe"] } else { &[] };
        let logins = shard.iter().filter(|other| other.state.is_some() && !other.is_config_hidden);
        for (other, (user, password)) in logins.map(|other| (other, other.replica_login())) {
            let user = if user.is_empty() { "default" } else { user };
            if node.denies_replication(user) && !node.leaves_login_to_certificate(password) {
                let fix = format!("Send `ACL SETUSER {} +psync +replconf +ping`, and save it.", quoted(user));
                let effect = if other.is_primary { Effect::Surprise } else { Effect::Defect };
                found
                    .at(node, Critical, format!("the user {user} of the replicas may not replicate"), fix)
                    .causes((node.may_lead() && !std::ptr::eq(*other, *node)).then_some(effect));
            }
        }
        for (user, commands) in node.state.iter().flat_map(|state| &state.denied_commands) {
            let rules: Vec<String> = commands.iter().map(|name| quoted(&format!("+{name}"))).collect();
            let fix = format!("Send `ACL SETUSER {} {}`, and save it.", quoted(user), rules.join(" "));
            let evidence = format!("the user {user} of the sentinels lacks the permissions for a failover");
            found.at(node, Critical, evidence, fix).causes(Effect::Defect);
        }
        let renamed = node.renames().into_iter().flatten().map(|rename| rename.old.to_ascii_lowercase());
        let sent = || case.sentinels().filter_map(|sentinel| sentinel.renamed.as_ref());
        let is_agreed = |name: &String| {
            let own =
                node.renames().into_iter().flatten().rfind(|rename| rename.old.eq_ignore_ascii_case(name));
            let own = own.map(|rename| rename.new.to_ascii_lowercase());
            own.is_some() && sent().next().is_some() && sent().all(|names| names.get(name) == own.as_ref())
        };
        let expected = sent().flatten().filter(|(old, new)| old != new && node.renames().is_some());
        let missing = renamed
            .chain(expected.map(|(old, _)| old.clone()))
            .chain(node.state.iter().flat_map(|state| state.unavailable_commands.iter().cloned()))
            .filter(|name| !is_agreed(name));
        let mut needed: Vec<String> = missing
            .filter(|name| {
                ["psync", "replconf"]
                    .iter()
                    .chain(of_sentinels)
                    .chain(of_monitoring)
                    .any(|needed| needed == name)
            })
            .collect();
        // A running node has checked the commands itself, unless the user may not even name its connection.
        let logins = case
            .sentinels()
            .filter_map(|sentinel| sentinel.node_login.as_ref())
            .filter(|(user, _)| node.state.is_none() || node.denies_naming(user));
        let users = logins.map(|(user, _)| if user.is_empty() { "default" } else { user });
        let denied: BTreeSet<&str> = users.flat_map(|user| node.denied_to_sentinel(user)).collect();
        needed.extend(denied.into_iter().map(str::to_owned));
        let mut seen = BTreeSet::new();
        needed.retain(|name| seen.insert(name.clone()));
        // Only the file of a sentinel shows whether it uses other names for the remaining commands.
        let is_certain = needed.iter().any(|name| ["psync", "replconf", "tanist"].contains(&name.as_str()));
        if !needed.is_empty() {
            found
                .at(
                    node,
                    Critical,
                    format!("renamed, or denied to the sentinels: {}", needed.join(", ").to_uppercase()),
                    Fix::Remedy,
                )
                .causes((node.may_lead() && is_certain).then_some(Effect::Defect));
        }
    }
}

fn cannot_log_in(case: &Case<'_>, found: &mut Found) {
    new_connections(case, found);
    for sentinel in
        case.sentinels().filter(|sentinel| case.configured().any(|node| sentinel.is_refused_by(node)))
    {
        let fix = Fix::Watch("auth-pass", PASSWORD.to_owned());
        found.at(sentinel, Critical, "its auth-pass is not the password of the nodes", fix);
    }
    for sentinel in case.sentinels() {
        if let Some(user) = sentinel.denies_votes_to.as_deref().map(quoted) {
            let evidence = format!("the user {user} of another sentinel may not ask it for votes");
            let fix = format!(
                "Give the others another sentinel-user. If no client uses this one, you can instead send `ACL SETUSER {user} +sentinel`, and save it."
            );
            found.at(sentinel, Critical, evidence, fix);
        }
    }
    let nodes = case.deployment.nodes.iter().map(|node| (&node.member, false));
    let all = nodes.chain(case.sentinels().map(|sentinel| (&sentinel.member, true)));
    for (member, is_sentinel) in all.filter(|(member, _)| member.is_up()) {
        let refused = views(case, member)
            .filter(|(sentinel, is_unusable)| *is_unusable && sentinel.member.name != member.name);
        let names: Vec<&str> = refused.map(|(sentinel, _)| sentinel.member.name.as_str()).collect();
        if !names.is_empty() {
            let evidence = format!("it replies, but is down or disconnected for {}", names.join(", "));
            let command = match is_sentinel {
                true => "SENTINEL CONFIG SET sentinel-pass PASSWORD".to_owned(),
                false => format!("SENTINEL SET {} auth-pass PASSWORD", quoted(&case.deployment.name)),
            };
            let directive = if is_sentinel { "sentinel announce-ip" } else { "replica-announce-ip" };
            let fix = Fix::Text(format!(
                "If their log reports a wrong password, send them `{command}`. Otherwise the network between them has \
                 failed, the member is paused or has no role, or it needs another `{directive}`."
            ));
            // A primary without its majority replies to the sentinels with an error.
            let info = case.deployment.node(&member.name).and_then(|node| node.info());
            let lost =
                info.filter(|info| info.lacks_majority).map(|info| super::group::lost_members(case, info));
            found
                .at(member, Critical, evidence, fix)
                .causes(Effect::Risk)
                .follows_from(lost.unwrap_or_default());
        }
    }
}

/// Reports what running sentinels lack for a new connection to a member.
fn new_connections(case: &Case<'_>, found: &mut Found) {
    let set_password =
        format!("Send it `SENTINEL SET {} auth-pass {PASSWORD}`.", quoted(&case.deployment.name));
    for (sentinel, state) in case.running_sentinels() {
        let mut report = |evidence: String, fix: &str| {
            found.at(sentinel, Critical, evidence, fix).causes(Effect::Defect);
        };
        let locked = case.configured().find(|node| state.user() == Some("") && node.refuses("", ""));
        let refused = state.listed.iter().find_map(|listed| Some((listed, listed.refusal.as_ref()?)));
        match (locked, refused) {
            (Some(node), _) => report(format!("it has no password for {}", node.member.name), &set_password),
            (_, Some((Listed { name, .. }, error))) if error.starts_with("NOPERM") => report(
                format!("it lacks a permission on {name} ({error})"),
                "Grant it on each such member with `ACL SETUSER`.",
            ),
            (_, Some((Listed { name, is_sentinel, .. }, _))) => report(
                format!("it could not log in to {name} again"),
                if *is_sentinel {
                    "Send it `SENTINEL CONFIG SET sentinel-pass PASSWORD`."
                } else {
                    &set_password
                },
            ),
            (None, None) => {}
        }
    }
}
