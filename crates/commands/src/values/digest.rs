//! Data digest of `DEBUG DIGEST`.

use sha1::{Digest as _, Sha1};

/// SHA-1 based digest, compatible with Redis' `DEBUG DIGEST`: the same data has the same digest on both
/// servers.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Digest(pub [u8; 20]);

impl Digest {
    /// Adds a part of an unordered collection.
    pub fn xor(&mut self, part: &[u8]) {
        for (old, new) in self.0.iter_mut().zip(Sha1::digest(part)) {
            *old ^= new;
        }
    }

    /// Adds a part whose position matters.
    pub fn mix(&mut self, part: &[u8]) {
        self.xor(part);
        self.0 = Sha1::digest(self.0).into();
    }

    /// Returns it in hexadecimal.
    pub fn hex(&self) -> String {
        self.0.iter().map(|b| format!("{b:02x}")).collect()
    }
}
