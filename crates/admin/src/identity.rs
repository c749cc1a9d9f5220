//! Findings about the group ids of nodes, and about replicas that refuse their primary.

use tanist_protocol::{Identity, Kinship, Objection};

use crate::client::{Fields, Lookup};

fn identity(info: &Fields) -> Option<Identity> {
    Identity::of_info(|name| info.get(name).map(String::as_str))
}

/// Returns the finding for the replica with this address and `INFO`, if it keeps its data instead of copying its primary.
pub(crate) fn refusal(address: &str, info: &Fields) -> Option<String> {
    let objection = Objection::parse(info.text("tanist_refusal"))?;
    let (host, port) = (info.text("master_host"), info.text("master_port"));
    Some(format!(
        "{address} keeps its data (epoch {}, offset {}), because its primary {host}:{port} {}. {}",
        info.text("tanist_epoch"),
        info.text("master_repl_offset"),
        objection.cause(),
        objection.remedy(host, port)
    ))
}

/// Returns the finding for the nodes with these addresses and `INFO`, if they belong to several groups.
pub(crate) fn mixture(nodes: &[(&str, &Fields)]) -> Option<String> {
    let sealed = nodes.iter().filter_map(|(_, info)| identity(info)).find(Identity::is_sealed)?;
    let is_foreign_to_it = |info: &Fields| {
        Kinship::of(identity(info), info.number("tanist_quorum_members"), sealed.group) == Kinship::Foreign
    };
    let ids =
        nodes.iter().filter_map(|(address, info)| Some(format!("{address} has {:?}", identity(info)?.group)));
    nodes.iter().any(|(_, info)| is_foreign_to_it(info)).then(|| format!(
"the nodes have the ids of different groups: {}. The sentinels leave those of another group alone. Give such a node \
             another address, or send it `TANIST RESTORE FROM <host> <port>` with the address of this group's primary",
ids.collect::<Vec<_>>().join(", ")))
}

/// Returns the warning for a group of Tanist nodes whose id is not sealed, because one lacks it or `silent` ones do not reply.
pub(crate) fn unsealed(nodes: &[(&str, &Fields)], silent: usize) -> Option<String> {
    let ids: Vec<Identity> = nodes.iter().filter_map(|(_, info)| identity(info)).collect();
    if ids.is_empty()
        || ids.iter().any(Identity::is_sealed)
        || nodes.iter().any(|(_, info)| !info.contains_key("tanist_version"))
    {
        return None;
    }
    let cause = match nodes.iter().find(|(_, info)| identity(info).is_none()) {
        Some((address, _)) => {
            format!("{address} has none. It gets one when it runs this version and has copied the primary")
        }
        None if silent > 0 => "a node does not reply. Start it, or remove it from the group".to_owned(),
        None => return None,
    };
    Some(format!("the group id does not protect against reused addresses yet, because {cause}"))
}

/// Returns the finding for a sentinel with this reply to `SENTINEL MASTER`, if it reaches no node with its group's id.
pub(crate) fn missing_id(group: &str, primary: &Fields) -> Option<String> {
    let id = primary.get("missing-group-id")?;
    Some(format!(
        "the sentinels name no primary, because no node that replies has the id of their group, {id}. Start a node that has \
         the former data. If that is gone, or you want the data at the primary's address instead, send `SENTINEL RESET \
         {group}` to each sentinel"
    ))
}
