//! The cases of `may_copy.txt`.

use super::{assert_covers, check};
use tanist_protocol::{CommitPoint, Identity, Seal, Standing};
use tanist_recovery::copy::{Offer, Preconditions, Refusal, Replica, Source, may_copy, may_copy_from_redis};
use tanist_types::{Epoch, Id, LogPos, Relation, Rng};

const CASES: &str = include_str!("may_copy.txt");

fn id<K>(name: &str) -> Id<K> {
    Id::from_bytes([name.as_bytes()[0]; 20])
}

/// Parses the name of a group, which a `+` follows after an override.
fn identity(text: &str, seal: Seal) -> Option<Identity> {
    let mut identity = Identity::new(id(text), seal);
    if text.ends_with('+') {
        identity.begin_generation(Epoch(2), &mut Rng::from_seed(1));
    }
    Some(identity)
}

fn words(line: &str) -> impl Iterator<Item = (&str, &str)> {
    line.split_whitespace().skip(1).map(|word| word.split_once('=').unwrap_or((word, "")))
}

fn replica(line: &str) -> Replica {
    let mut replica = Replica {
        source: Source::Group,
        is_standby: line.starts_with("standby"),
        is_in_shard: false,
        is_watched: true,
        identity: None,
        standing: Standing::Regular,
        commit_point: None,
        followed: None,
        members: Vec::new(),
        epoch_with_members: None,
        is_empty: false,
    };
    for (name, value) in words(line) {
        match name {
            "sealed" => replica.identity = identity(value, Seal::Sealed),
            "proposed" => replica.identity = identity(value, Seal::Proposed),
            "followed" => replica.followed = Some(id(value)),
            "members" => replica.members = value.split(',').map(id).collect(),
            "epoch" => replica.epoch_with_members = Some(Epoch(value.parse().unwrap())),
            "committed" => {
                let generation = replica.identity.unwrap().generation;
                replica.commit_point = Some(CommitPoint { generation, history: id("h"), pos: LogPos(100) });
            }
            "elected" => replica.source = Source::Elected(id(value)),
            "operator" => replica.source = Source::Any,
            "shard" => replica.is_in_shard = true,
            "unwatched" => replica.is_watched = false,
            "blank" => replica.standing = Standing::Blank,
            "empty" => replica.is_empty = true,
            _ => panic!("unknown word {name}"),
        }
    }
    replica
}

fn offer(line: &str, replica: &Replica) -> Offer {
    let mut offer = Offer {
        node: id("A"),
        identity: None,
        epoch: Epoch(2),
        is_elected: false,
        has_common_member: false,
        relation: Some(Relation::Unknown),
        is_replica_empty: replica.is_empty,
        lacks_commit_point: false,
        is_cache: false,
    };
    for (name, value) in words(line) {
        match name {
            "sealed" => offer.identity = identity(value, Seal::Sealed),
            "proposed" => offer.identity = identity(value, Seal::Proposed),
            "elected" => offer.is_elected = true,
            "common-member" => offer.has_common_member = true,
            "continues" => offer.relation = Some(Relation::Prefix),
            "diverged" => offer.relation = Some(Relation::Diverged),
            "cache" => offer.is_cache = true,
            "lacks-commit" => offer.lacks_commit_point = true,
            _ => panic!("unknown word {name}"),
        }
    }
    offer
}

fn decide(lines: &[&str]) -> String {
    let replica = replica(lines[0]);
    let result = match lines[1] {
        "redis" => may_copy_from_redis(&replica),
        source => may_copy(&Preconditions::of(&replica), &offer(source, &replica)),
    };
    match result {
        Ok(()) => "copy".to_owned(),
        Err(refusal) => format!("{refusal:?}: {}", refusal.on_wire().word()),
    }
}

#[test]
fn cases() {
    check(CASES, decide);
}

#[test]
fn each_refusal_has_a_case() {
    assert_covers::<Refusal>(CASES);
}
