//! Tests of the conversion of replies.

use proptest::prelude::*;

use super::*;

const NODE: &str = "run_id:r uptime_in_seconds:1 role:slave master_replid:a master_repl_offset:90 connected_slaves:0 \
    connected_clients:1 used_memory:900 maxmemory:0 maxmemory_policy:noeviction evicted_keys:0 rdb_changes_since_last_save:0";
const GROUP: &str =
    "name:g ip:h port:1 flags:master quorum:2 num-slaves:0 num-other-sentinels:2 config-epoch:0";

fn fields(text: &str) -> Fields {
    text.split_whitespace()
        .filter_map(|pair| pair.split_once(':'))
        .map(|(name, value)| (name.into(), value.into()))
        .collect()
}

fn info(changes: &str) -> Info {
    Info::read(&fields(&format!("{NODE} {changes}"))).unwrap()
}

#[test]
fn reply_without_a_required_field_is_an_error_that_names_it() {
    type Read = fn(&Fields) -> Option<Missing>;
    let readers: [(&str, Read); 2] =
        [(NODE, |all| Info::read(all).err()), (GROUP, |all| Monitored::read(all).err())];
    for (text, read) in readers {
        assert_eq!(read(&fields(text)), None);
        for name in fields(text).keys() {
            assert_eq!(
                read(&fields(&format!("{text} {name}:"))).map(|missing| missing.0),
                Some(name.as_str())
            );
        }
    }
    assert_eq!(Info::read(&fields(&format!("{NODE} db3:expires=0"))).err(), Some(Missing("keys")));
}

#[test]
fn optional_field_is_none_unless_it_is_valid() {
    let priorities =
        ["", "slave_priority:", "slave_priority:x", "slave_priority:0"].map(|field| info(field).priority);
    assert_eq!(priorities, [None, None, None, Some(0)]);
    assert_eq!(["", "slave_priority:0"].map(|field| info(field).may_lead()), [true, false]);
}

#[test]
fn node_without_a_role_is_no_primary() {
    let roles = ["", "role:master", "role:master tanist_role:idle"].map(|role| info(role).is_primary());
    assert_eq!(roles, [false, true, false]);
}

#[test]
fn former_replication_id_ends_before_the_second_offset() {
    let promoted = info("master_replid2:b second_repl_offset:51");
    assert_eq!(["a", "b", "c"].map(|id| promoted.log.end_of(id)), [Some(90), Some(50), None]);
    assert_eq!(info("master_replid2:b second_repl_offset:-1").log.end_of("b"), None);
}

#[test]
fn lines_of_replicas_and_databases_are_divided() {
    let info = info(
        "slave0:ip=h,port=2,state=online,offset=7,lag=0 slave1:ip=h,port=0,state=send_bulk slave_read_only:1 \
         db0:keys=2,expires=1 db5:keys=3,expires=0,subexpiry=3 dbx:1",
    );
    assert_eq!(info.real_replicas().map(|replica| replica.offset).collect::<Vec<_>>(), [Some(7)]);
    assert_eq!((info.replicas.len(), info.keys(), info.total(|db| db.with_expiring_fields)), (2, 5, 3));
}

#[test]
fn only_an_observer_of_the_kind_backup_is_a_backup() {
    let standby = "tanist_observer0:kind=standby,ip=h,port=2,state=online";
    let both = format!("{standby} tanist_observer1:kind=backup,ip=h,port=0,state=online,offset=1,name=2");
    assert_eq!(["", standby, &both].map(|lines| info(lines).backups.len()), [0, 0, 1]);
}

#[test]
fn password_in_the_place_of_a_host_is_hidden() {
    assert_eq!(info("master_host:redis://:secret@h").primary_host.as_deref(), Some("...@h"));
}

proptest! {
    #[test]
    fn no_value_of_a_field_causes_a_panic(
        changes in prop::collection::vec(
            ("db[0-9]{1,11}|slave0|tanist_member0|second_repl_offset|slot_ranges|port|tanist_generation", "[ -~]{0,40}"),
            0..8,
        ),
    ) {
        let mut all = fields(&format!("{NODE} {GROUP} cluster_slots_assigned:0"));
        all.extend(changes);
        let _ = (Info::read(&all).map(|info| (info.keys(), info.log.end_of("b"))), Monitored::read(&all), MoveJob::read(&all));
    }
}
