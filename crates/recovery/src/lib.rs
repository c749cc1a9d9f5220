//! The decisions that can lose data, as pure functions that return their [reasons](Reason).
//!
//! | function | caller | result |
//! |---|---|---|
//! | [`start()`] | a node that has loaded its files | its role, and the repairs to make first |
//! | [`resume()`] | a restarted primary that has asked its sentinels and replicas | resume, follow, copy back or wait |
//! | [`may_copy`] | a node from which a replica requests the log | permission, or a refusal |
//! | [`choose()`] | the sentinel that leads a failover | promote, wait or refuse |
//! | [`next_members`] | a primary with quorum commit | the next list of members, or none |
//!
//! [`guesses`] has what they infer about Redis, Valkey and older files, and the choice in a group with nodes of Redis or
//! Valkey, which cannot be fenced. [`forks`] and [`trust`] interpret the status of a
//! node between failovers.
//!
//! # Words
//!
//! - A *group* is a primary with its replicas. All their data is the result of one *log* of writes.
//! - Each promotion begins an *epoch*. Logs are compared by the epoch of their last entry first, and then by their length. A
//!   *replication id* names the part of a log that one primary has written.
//! - The *leader* is the sentinel that runs a failover. It *fences* the nodes: each promises to follow no primary of an earlier
//!   epoch, gives up its role, and reports the end of its log.
//! - The *floor* of a node is the end that a log must reach to contain all that the node may have acknowledged. It has a *vote*
//!   while its own log does, which after a crash is usually not so. Without a vote, it still vouches for logs that reach its floor.
//! - The *standing* of a node is *blank* if its log may not be that of the group, *behind* if its files are known to be outdated,
//!   and *damaged* if both hold. A node is *incomplete* (`lacks_data`) while it may have had more than its log shows.
//! - A primary is *isolated* while it does not reach a majority of its members.
//! - With *quorum commit*, a write is acknowledged when a majority of the *members* has it. The log lists them. Beside two data
//!   nodes, three sentinels are *witnesses* that together count as a third member.
//! - An operator's override, such as a restore or `ACCEPT-LOSS`, gives up acknowledged writes and begins a *generation*.
//!
//! # Adding a rule
//!
//! Write a function whose comment has an example of the loss that it prevents, call it where the order of its decision's rules is
//! listed, and give it a reason in that decision's enum. For a rule that forbids a promotion, that place is the end of
//! `successor` in `choose`, and for one that forbids resuming it is `RULES` in `resume/guards.rs`. The compiler then asks for
//! the remaining arms, and the tests fail until a case in `tests/cases` has that reason. The manual's page of reasons is generated
//! from the enums. Names such as B6 refer to `docs/internals/invariants.md`.

#![forbid(unsafe_code)]

mod choose;
pub mod copy;
pub mod forks;
pub mod guesses;
pub mod members;
mod reason;
pub mod resume;
pub mod start;
pub mod trust;

pub use choose::{
    Awaited, Cause, Choice, Elapsed, Guarantee, Health, Merit, Node, Obstacle, Policy, Replies, Reply,
    Witnesses, awaited_partners, choose, missing_partners, shows_election,
};
pub use copy::may_copy;
pub use members::next_members;
pub use reason::Reason;
pub use resume::resume;
pub use start::start;
