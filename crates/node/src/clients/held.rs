//! How much output of a session waits for a commit.

/// The waiting output of one session.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct HeldOutput {
    pub(crate) outputs: usize,
    pub(crate) bytes: usize,
    pub(crate) state: HeldState,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) enum HeldState {
    #[default]
    Open,
    /// Some of it waits for the end of a script, and so does all that follows.
    Parked,
    /// It was dropped. The client would take a later reply for that of another command, so it gets none.
    Dropped,
}

impl HeldOutput {
    pub(crate) fn is_empty(&self) -> bool {
        self.outputs == 0
    }

    /// Whether new output must not leave at once.
    pub(crate) fn is_ahead_of_new_output(&self) -> bool {
        !self.is_empty() || self.state == HeldState::Dropped
    }
}
