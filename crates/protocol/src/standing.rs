//! What the data of a node is worth in an election (rules B6, B7 and B9 in `docs/internals/invariants.md`).

/// How the data of a node relates to that of its group. Its floor shows whether it may lack the end of the log.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Standing {
    /// It has the data of its group, and ranks by its log.
    #[default]
    Regular,
    /// An operator has just restored a backup on it, so it is elected before all others.
    Restored,
    /// The group has not taken its restored data in time. If the group has a working primary, the node gives that data up.
    RestoreExpired,
    /// It is known to lack data, as after a stop with a failed disk. It is elected only when all nodes have replied.
    Behind,
    /// Its log is not known to be that of the group, however long it is. It is elected only if no other node can have data.
    Blank,
    /// It is both blank and behind, as after damage to its state file.
    Damaged,
}

impl Standing {
    /// Returns whether its log may have nothing in common with that of the group.
    #[must_use]
    pub fn is_blank(self) -> bool {
        matches!(self, Standing::Blank | Standing::Damaged)
    }

    /// Returns whether other nodes may have stored far more.
    #[must_use]
    pub fn is_behind(self) -> bool {
        matches!(self, Standing::Behind | Standing::Damaged)
    }

    /// Returns the standing with the defects of both.
    #[must_use]
    pub fn and(self, other: Standing) -> Standing {
        Standing::with_defects(self.is_blank() || other.is_blank(), self.is_behind() || other.is_behind())
    }

    /// Returns the standing for the two flags that messages and the state file have.
    #[must_use]
    pub fn with_defects(is_blank: bool, is_behind: bool) -> Standing {
        match (is_blank, is_behind) {
            (false, false) => Standing::Regular,
            (false, true) => Standing::Behind,
            (true, false) => Standing::Blank,
            (true, true) => Standing::Damaged,
        }
    }
}

/// Whether the reported end of a log is final.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Readiness {
    /// It is.
    #[default]
    Ready,
    /// The node is loading its files.
    Loading,
    /// The node has restarted, and a former replica may have newer data. Or it has deleted its data for a full resync that
    /// has not ended, and its files have more.
    Lacking,
    /// It is loading the snapshot for which it has deleted its data.
    Replacing,
}

impl Readiness {
    /// Returns the state for the two flags that the status has.
    #[must_use]
    pub fn new(is_loading: bool, lacks_data: bool) -> Readiness {
        match (is_loading, lacks_data) {
            (false, false) => Readiness::Ready,
            (true, false) => Readiness::Loading,
            (false, true) => Readiness::Lacking,
            (true, true) => Readiness::Replacing,
        }
    }

    /// Returns whether the node is loading a file.
    #[must_use]
    pub fn is_loading(self) -> bool {
        matches!(self, Readiness::Loading | Readiness::Replacing)
    }

    /// Returns whether the group may have data that this node has had, and that its log does not show.
    #[must_use]
    pub fn lacks_data(self) -> bool {
        matches!(self, Readiness::Lacking | Readiness::Replacing)
    }
}
