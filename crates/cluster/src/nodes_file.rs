//! nodes.conf, in the format of Redis: a line for each node, and one with variables.
//!
//! Tanist adds variables, which Redis skips: `generations` of the slots, the revisions and leads of the `shards`, their `excused` replicas, the
//! `claims` of each shard without a primary, `forgotten` ids, and the slots whose keys are `kept` for another shard.

use crate::claims::{Claims, Generation};
use crate::map::{Ban, MAX_NODES, Map};
use crate::moves::Kept;
use crate::record::{Address, Record};
use crate::shard::{IdList, Lead, Revision};
use std::collections::BTreeMap;
use std::fmt::Write as _;
use tanist_types::{ConfigEpoch, HashSlot, NodeId, ShardId, SlotRange};

/// Maximum size of the file in bytes.
pub const MAX_FILE_SIZE: u64 = 4 << 20;

/// Why a file cannot be used.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum FileError {
    /// A line is not valid.
    #[error("line {0} {1}")]
    Line(usize, &'static str),
    /// It has nodes, but not this one.
    #[error("no line has the flag 'myself'")]
    NoOwnLine,
    /// It is valid, but describes what this version does not support.
    #[error("it lists {0}, which this version does not support")]
    Unsupported(&'static str),
}

/// Which server has written a file.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Author {
    Tanist,
    /// Redis or Valkey.
    Other,
}

/// The line of a node.
struct Line {
    record: Record,
    is_own: bool,
    /// The primary that a replica names.
    primary: Option<NodeId>,
    slots: Vec<SlotRange>,
}

/// The line with variables.
#[derive(Default)]
struct Variables {
    current_epoch: ConfigEpoch,
    /// `None` in a file of Redis or Valkey.
    generations: Option<Claims>,
    shards: BTreeMap<ShardId, (Revision, Lead)>,
    claims: BTreeMap<ShardId, Claims>,
    bans: BTreeMap<NodeId, Ban>,
    kept: Vec<Kept>,
}

pub(crate) fn encode(map: &Map) -> String {
    let mut text = String::new();
    for record in map.records() {
        let Record { id, config_epoch, .. } = record;
        let own = if *id == map.own.id { "myself," } else { "" };
        let role = match map.shard_of(record).primary() {
            Some(primary) if primary == *id => "master -".to_owned(),
            Some(primary) => format!("slave {primary}"),
            None => "slave -".to_owned(),
        };
        let address = record.address.encode(record.shard);
        let _ = write!(text, "{id} {address} {own}{role} 0 0 {} connected", config_epoch.0);
        map.ranges_of(*id).for_each(|range| _ = write!(text, " {range}"));
        text.push('\n');
    }
    let _ = write!(
        text,
        "vars currentEpoch {} lastVoteEpoch 0 generations {}",
        map.current_epoch.0, map.generations
    );
    for (i, (id, shard)) in map.shards().iter().enumerate() {
        let revision = map.record(shard.claimant).map(|record| record.revision).unwrap_or_default();
        let _ = write!(text, "{}{id}/{revision}/{}", if i == 0 { " shards " } else { "," }, shard.lead);
    }
    for (id, shard) in map.shards().iter().filter(|(_, shard)| !shard.lead.excused.0.is_empty()) {
        let _ = write!(text, " excused {id}/{}", shard.lead.excused);
    }
    for (id, shard) in map.shards().iter().filter(|(_, shard)| shard.primary().is_none()) {
        if let Some(Record { claims, .. }) = map.record(shard.claimant) {
            let _ = write!(text, " claims {id}/{claims}");
        }
    }
    for (i, (id, ban)) in map.bans.iter().enumerate() {
        let _ = write!(text, "{}{id}:{}", if i == 0 { " forgotten " } else { "," }, ban.0);
    }
    for kept in &map.kept {
        let _ = write!(text, " kept {kept}");
    }
    text + "\n"
}

/// Returns the map in a file and who has written it; `None` if it lists no node.
pub(crate) fn parse(file: &[u8]) -> Result<Option<(Map, Author)>, FileError> {
    let file = tanist_text::plain::plain(file);
    let text = String::from_utf8_lossy(&file);
    let (mut lines, mut variables) = (Vec::<Line>::new(), Variables::default());
    let mut is_listed = vec![false; HashSlot::COUNT];
    for (number, line) in (1..).zip(text.lines()) {
        let invalid = |why| FileError::Line(number, why);
        match line.split_whitespace().collect::<Vec<_>>()[..] {
            [] => {}
            ["vars", ref pairs @ ..] => {
                variables = parse_variables(pairs).ok_or(invalid("has an invalid variable"))?
            }
            ref words => {
                let Some(line) = parse_line(number, words)? else { continue };
                if lines.len() == MAX_NODES {
                    return Err(invalid("exceeds the limit of 1024 nodes"));
                }
                if lines.iter().any(|other| other.record.id == line.record.id || other.is_own && line.is_own)
                {
                    return Err(invalid("repeats an id or the flag 'myself'"));
                }
                let mut slots = line.slots.iter().flat_map(|range| range.slots());
                if slots.any(|slot| std::mem::replace(&mut is_listed[slot.index()], true)) {
                    return Err(invalid("repeats a slot"));
                }
                lines.push(line);
            }
        }
    }
    if lines.is_empty() {
        return Ok(None);
    }
    let author = if variables.generations.is_some() { Author::Tanist } else { Author::Other };
    let generations = variables.generations.take().unwrap_or_default();
    for Line { record, slots, .. } in lines.iter_mut().filter(|line| !line.slots.is_empty()) {
        let claim = |slot| (slot, generations.get(slot).or(Some(Generation::FIRST)));
        record.claims.change(slots.iter().flat_map(|range| range.slots()).map(claim));
    }
    group_lines(&mut lines, &variables, author);
    let own = lines.iter().position(|line| line.is_own).ok_or(FileError::NoOwnLine)?;
    let mut map = Map::new(lines.swap_remove(own).record);
    map.others = lines.into_iter().map(|line| (line.record.id, line.record)).collect();
    (map.current_epoch, map.generations) = (variables.current_epoch, generations);
    map.kept = variables.kept;
    for (id, ban) in variables.bans {
        map.merge_ban(id, ban);
    }
    map.assign_slots();
    Ok(Some((map, author)))
}

/// Returns the number of nodes in a `cluster-config-file`.
///
/// # Errors
/// Why a node would not start with it.
pub fn count_nodes(file: &[u8]) -> Result<usize, FileError> {
    Ok(parse(file)?.map_or(0, |(map, _)| map.records().count()))
}

/// CL2: returns whether the variables of a `cluster-config-file` list the shard of its node, as Tanist writes them. Damage
/// to either place, or the loss of the last line, would otherwise look like a move to another shard.
#[must_use]
pub fn confirms_own_shard(file: &[u8]) -> bool {
    let Ok(Some((map, _))) = parse(file) else { return false };
    let text = String::from_utf8_lossy(file);
    let mut variables = text.lines().filter_map(|line| {
        parse_variables(line.split_whitespace().collect::<Vec<_>>().strip_prefix(&["vars"])?)
    });
    variables.any(|variables| variables.shards.contains_key(&map.own.shard))
}

/// Gives all nodes of a shard its lead and its claims.
fn group_lines(lines: &mut [Line], stored: &Variables, author: Author) {
    // The files of one cluster of Redis can disagree about the id of a shard, so all nodes derive it from the primary's.
    if author == Author::Other && lines.iter().any(|line| line.primary.is_some()) {
        for Line { record, primary, .. } in lines.iter_mut() {
            record.shard = ShardId::from_bytes(*primary.unwrap_or(record.id).as_bytes());
        }
    }
    let primaries = lines.iter().filter(|line| !line.slots.is_empty());
    let claims: BTreeMap<NodeId, Claims> =
        primaries.map(|line| (line.record.id, line.record.claims.clone())).collect();
    for Line { record, primary, .. } in lines {
        let first = || (Revision::default(), Lead::first(primary.unwrap_or(record.id)));
        (record.revision, record.lead) = stored.shards.get(&record.shard).cloned().unwrap_or_else(first);
        let claims = stored.claims.get(&record.shard).or(claims.get(&record.lead.node));
        record.claims = claims.cloned().unwrap_or_default();
    }
}

/// Returns `None` for a node that has not completed its handshake, whose id is made up.
fn parse_line(number: usize, words: &[&str]) -> Result<Option<Line>, FileError> {
    let invalid = |why| FileError::Line(number, why);
    let [id, address, flags, primary, _ping, _pong, epoch, _link, slots @ ..] = words else {
        return Err(invalid("has fewer than eight fields"));
    };
    let id: NodeId = id.parse().map_err(|_| invalid("does not begin with a node id"))?;
    let (address, shard) =
        Address::parse(address).ok_or(invalid("has no address of the form ip:port@bus-port"))?;
    let config_epoch = ConfigEpoch(epoch.parse().map_err(|_| invalid("has an invalid config epoch"))?);
    let has = |flag| flags.split(',').any(|word| word == flag);
    let primary = primary.parse().ok().filter(|_| has("slave") || has("replica"));
    if slots.iter().any(|slot| slot.starts_with('[')) {
        return Err(FileError::Unsupported("slots that are being moved"));
    }
    let slots = slots.iter().map(|range| SlotRange::parse(range)).collect::<Option<_>>();
    let slots = slots.ok_or(invalid("has an invalid slot"))?;
    // Redis before 7.2 has no shard ids. All nodes derive the same one.
    let shard = shard.unwrap_or(ShardId::from_bytes(*id.as_bytes()));
    let record = Record { config_epoch, ..Record::new(id, shard, address) };
    Ok((!has("handshake")).then_some(Line { record, is_own: has("myself"), primary, slots }))
}

fn parse_variables(words: &[&str]) -> Option<Variables> {
    let mut variables = Variables::default();
    for pair in words.chunks(2) {
        match *pair {
            ["currentEpoch", epoch] => variables.current_epoch = ConfigEpoch(epoch.parse().ok()?),
            ["generations", claims] => variables.generations = Some(Claims::parse(claims)?),
            ["shards", shards] => {
                for shard in shards.split(',') {
                    let [id, revision, lead] = shard.splitn(3, '/').collect::<Vec<_>>()[..] else {
                        return None;
                    };
                    variables
                        .shards
                        .insert(id.parse().ok()?, (Revision::parse(revision)?, Lead::parse(lead)?));
                }
            }
            ["excused", excused] => {
                let (shard, ids) = excused.split_once('/')?;
                variables.shards.get_mut(&shard.parse().ok()?)?.1.excused = IdList::parse(ids, usize::MAX)?;
            }
            ["claims", claims] => {
                let (shard, claims) = claims.split_once('/')?;
                variables.claims.insert(shard.parse().ok()?, Claims::parse(claims)?);
            }
            ["forgotten", bans] => {
                for ban in bans.split(',') {
                    let (id, count) = ban.split_once(':')?;
                    variables.bans.insert(id.parse().ok()?, Ban(count.parse().ok()?));
                }
            }
            ["kept", kept] => variables.kept.push(Kept::parse(kept)?),
            [_, _] => {}
            _ => return None,
        }
    }
    Some(variables)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn file(lines: &str) -> String {
        lines.replace("<a>", &"a".repeat(40)).replace("<b>", &"b".repeat(40)).replace("<c>", &"c".repeat(40))
    }

    const OF_REDIS: &str = "<b> 10.0.0.2:7000@17000 master,fail? - 1 2 5 disconnected 100-16383\n\
        <c> :0@0 handshake - 0 0 0 disconnected\n\
        <a> 10.0.0.1:7000@17000,one,tls-port=0,shard-id=<c> myself,master - 0 0 3 connected 0-98 99\n\
        vars currentEpoch 7 lastVoteEpoch 2\n";

    #[test]
    fn file_of_redis_keeps_ids_slots_and_epochs_however_it_was_saved() {
        let expected = file(
            "<a> 10.0.0.1:7000@17000,one,tls-port=0,shard-id=<c> myself,master - 0 0 3 connected 0-99\n\
             <b> 10.0.0.2:7000@17000,,tls-port=0,shard-id=<b> master - 0 0 5 connected 100-16383\n\
             vars currentEpoch 7 lastVoteEpoch 0 generations 0-16383:1 shards <b>/0.0/0:<b>:0:,<c>/0.0/0:<a>:0:\n",
        );
        let clean = file(OF_REDIS);
        for text in
            [&clean, &format!("\u{feff}{}\r\n", clean.replace('\n', " \r\n")), clean.trim_end(), &expected]
        {
            assert_eq!(encode(&parse(text.as_bytes()).unwrap().unwrap().0), expected);
        }
        assert!(parse(b"\n").unwrap().is_none());
    }

    #[test]
    fn generations_leads_and_forgotten_ids_are_kept() {
        let variables = file(
            "generations 0-9:4,50:2 shards <a>/3.2/5:<a>:1:<b>+<c> excused <a>/<c> forgotten <b>:1,<c>:2\n",
        );
        let text = file("<a> :1@2 myself,master - 0 0 0 connected 0-9\nvars currentEpoch 0 ") + &variables;
        let (map, author) = parse(text.as_bytes()).unwrap().unwrap();
        assert_eq!((map.own.claims.to_string().as_str(), author), ("0-9:4", Author::Tanist));
        assert!(encode(&map).ends_with(&variables));
    }

    #[test]
    fn replica_in_a_file_of_redis_is_in_the_shard_of_its_primary() {
        let text = file(
            "<b> 10.0.0.2:7000@17000,,shard-id=<c> myself,slave <a> 0 0 3 connected\n\
             <a> 10.0.0.1:7000@17000,,shard-id=<b> master - 0 0 3 connected 0-16383\n",
        );
        let (map, author) = parse(text.as_bytes()).unwrap().unwrap();
        assert_eq!((map.shards().len(), author), (1, Author::Other));
        let saved = encode(&map);
        assert!(saved.contains(&file("shard-id=<a> myself,slave <a> 0 0 3 connected\n")), "{saved}");
        assert!(saved.contains(&file("shard-id=<a> master - 0 0 3 connected 0-16383\n")), "{saved}");
        assert_eq!(encode(&parse(saved.as_bytes()).unwrap().unwrap().0), saved);
    }

    #[test]
    fn cut_or_changed_file_has_the_same_own_shard_or_does_not_confirm_it() {
        let (map, _) = parse(file(OF_REPLICA).as_bytes()).unwrap().unwrap();
        let intact = encode(&map).replace(&format!("shard-id={}", map.own.shard), &file("shard-id=<c>"));
        let intact = intact.replace(&format!("shards {}", map.own.shard), &file("shards <c>")).into_bytes();
        let shard = |text: &[u8]| parse(text).ok().flatten().map(|(map, _)| map.own.shard);
        assert!(confirms_own_shard(&intact));
        for at in 0..intact.len() {
            let mut changed = intact.clone();
            changed[at] = b'1';
            for damaged in [&changed, &intact[..at]] {
                assert!(shard(damaged) == shard(&intact) || !confirms_own_shard(damaged), "{at}");
            }
        }
    }

    const OF_REPLICA: &str = "<b> 10.0.0.2:7000@17000 myself,slave <a> 0 0 3 connected\n\
        <a> 10.0.0.1:7000@17000 master - 0 0 3 connected 0-99\n";

    #[test]
    fn replica_keeps_the_claims_of_a_forgotten_primary() {
        let (mut map, _) = parse(file(OF_REPLICA).as_bytes()).unwrap().unwrap();
        map.merge_ban(map.own.lead.node, Ban(1));
        map.assign_slots();
        let (map, _) = parse(encode(&map).as_bytes()).unwrap().unwrap();
        assert_eq!(map.own.claims.to_string(), "0-99:1");
    }

    #[test]
    fn replica_with_an_outdated_file_of_redis_adopts_the_claims_of_its_primary() {
        let (mut map, _) = parse(file(OF_REPLICA).as_bytes()).unwrap().unwrap();
        map.others.values_mut().for_each(|primary| primary.claims = Claims::parse("0-109:1").unwrap());
        map.assign_slots();
        assert_eq!(map.own.claims.to_string(), "0-109:1");
    }

    #[test]
    fn error_names_the_line_and_the_cause() {
        for (from, to, error) in [
            ("0-98", "0-100", "line 3 repeats a slot"),
            ("0-98", "98-0", "line 3 has an invalid slot"),
            ("myself,", "", "no line has the flag 'myself'"),
            ("fail?", "myself", "line 3 repeats an id or the flag 'myself'"),
            (" 5 disconnected 100-16383", "", "line 1 has fewer than eight fields"),
            ("Epoch 2", "Epoch", "line 4 has an invalid variable"),
            (
                " 99",
                " [99->-<b>]",
                "it lists slots that are being moved, which this version does not support",
            ),
        ] {
            assert_eq!(parse(file(&OF_REDIS.replace(from, to)).as_bytes()).unwrap_err().to_string(), error);
        }
    }
}
