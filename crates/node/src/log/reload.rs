//! The state of `DEBUG LOADAOF`.

use tanist_keyspace::Keyspace;

/// What the node returns to if it cannot load the files. It may be the only complete copy then.
#[derive(Debug)]
pub(crate) struct FormerData {
    pub(crate) keys: Keyspace,
    /// The code of the function libraries.
    pub(crate) functions: Vec<Vec<u8>>,
}
