//! Hashing of keys and elements.

/// SipHash-1-3 of a key, or of an element of a collection, with the keyspace's secret seed.
///
/// `SCAN` and snapshots visit keys in ascending order of this hash.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct KeyHash(pub u64);

impl KeyHash {
    /// The hash as 64 bits.
    #[must_use]
    pub const fn bits(self) -> u64 {
        self.0
    }
}

/// The secret seed, so that clients cannot choose colliding keys.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Seed {
    k0: u64,
    k1: u64,
}

impl std::fmt::Debug for Seed {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Seed(..)")
    }
}

impl Seed {
    /// Makes a seed of two random words.
    #[must_use]
    pub const fn new(seed: [u64; 2]) -> Seed {
        Seed { k0: seed[0], k1: seed[1] }
    }

    /// Returns the SipHash-1-3 (Aumasson and Bernstein, 2012) of `key`. Hashing the whole message at once is
    /// about twice as fast for short keys as an incremental hasher.
    #[inline]
    #[must_use]
    pub fn hash(self, key: &[u8]) -> KeyHash {
        let mut state = State([
            self.k0 ^ 0x736f_6d65_7073_6575,
            self.k1 ^ 0x646f_7261_6e64_6f6d,
            self.k0 ^ 0x6c79_6765_6e65_7261,
            self.k1 ^ 0x7465_6462_7974_6573,
        ]);
        let (words, tail) = key.as_chunks::<8>();
        for word in words {
            state.absorb(u64::from_le_bytes(*word));
        }
        let tail = match key.last_chunk::<8>() {
            // The last word overlaps the one before it.
            Some(last) => u64::from_le_bytes(*last) >> 8 >> (56 - 8 * tail.len()),
            None => tail.iter().rev().fold(0, |sum, byte| sum << 8 | u64::from(*byte)),
        };
        state.absorb((key.len() as u64) << 56 | tail);
        state.0[2] ^= 0xff;
        for _ in 0..3 {
            state.round();
        }
        KeyHash(state.0[0] ^ state.0[1] ^ state.0[2] ^ state.0[3])
    }
}

struct State([u64; 4]);

impl State {
    #[inline]
    fn absorb(&mut self, word: u64) {
        self.0[3] ^= word;
        self.round();
        self.0[0] ^= word;
    }

    #[inline]
    fn round(&mut self) {
        let [mut a, mut b, mut c, mut d] = self.0;
        a = a.wrapping_add(b);
        c = c.wrapping_add(d);
        b = b.rotate_left(13) ^ a;
        d = d.rotate_left(16) ^ c;
        a = a.rotate_left(32).wrapping_add(d);
        c = c.wrapping_add(b);
        b = b.rotate_left(17) ^ c;
        d = d.rotate_left(21) ^ a;
        c = c.rotate_left(32);
        self.0 = [a, b, c, d];
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use siphasher::sip::SipHasher13;
    use std::hash::Hasher;

    #[test]
    fn hash_is_siphash_1_3() {
        let message: Vec<u8> = (0..=255).collect();
        for len in 0..message.len() {
            let seed = [(len as u64).wrapping_mul(0x1234_5678_9abc_def1), !(len as u64)];
            let mut hasher = SipHasher13::new_with_keys(seed[0], seed[1]);
            hasher.write(&message[..len]);
            assert_eq!(Seed::new(seed).hash(&message[..len]).bits(), hasher.finish(), "{len} bytes");
        }
    }
}
