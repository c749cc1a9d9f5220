//! How a node starts: its role, and the repairs to make first.
//!
//! A node is open to sentinels while it loads its files, so `loading` has the rules that need only the state file. `latest`
//! chooses the file to load. Then [`start`] applies all rules of `repairs`, and those of `role` until one has a result.
//!
//! Two values keep a node that may have lost writes from being elected over one that has them. Its *floor* is the end that its
//! log must reach before it votes again. Its [`Standing`] is *blank* if its log may not be that of the group, and *behind* if
//! it is known to lack data. [`standing`] has the changes after the start.

mod facts;
mod latest;
mod loading;
mod repairs;
mod role;
pub mod standing;

pub use facts::{
    AckFloor, Config, Declaration, DurableRole, Facts, Files, Listed, LoadedLog, Shard, Stored, StoredShard,
};
pub use latest::{Evidence, LaterSnapshot, Latest, latest_file};
pub use loading::{Loading, Refusal, before_loading, check_restore, may_start};
pub use repairs::Repair;
pub use role::{Patience, Role, Why};

use tanist_protocol::Standing;

/// How a node begins.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Start {
    /// The repairs to make before the node takes its role, in this order.
    pub repairs: Vec<Repair>,
    /// The role.
    pub role: Role,
    /// The reason for the role.
    pub why: Why,
    /// The floor after the repairs.
    pub floor: Option<AckFloor>,
    /// The standing to store.
    pub standing: Standing,
    /// What the data files have turned out to be.
    pub files: Files,
}

impl Start {
    /// Adds the defects that this start has found to a standing.
    #[must_use]
    pub fn lower(&self, standing: Standing) -> Standing {
        standing.and(self.standing)
    }
}

/// Decides how a node begins when it has loaded its files.
#[must_use]
pub fn start(mut facts: Facts) -> Start {
    let repairs = repairs::RULES.iter().filter_map(|rule| rule(&mut facts)).collect();
    let (role, why) = role::choose(&facts);
    Start {
        repairs,
        role,
        why,
        floor: facts.stored.floor,
        standing: facts.stored.standing,
        files: facts.log.files,
    }
}
