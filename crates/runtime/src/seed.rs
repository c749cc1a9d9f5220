//! Random bytes and seeds from the operating system, the only source of randomness for the cores.

use rand::TryRng;
use rand::rngs::SysRng;
use std::io;

/// Fills `out` with random bytes.
///
/// # Errors
/// If the operating system cannot provide them.
pub fn fill(out: &mut [u8]) -> io::Result<()> {
    SysRng.try_fill_bytes(out).map_err(|error| io::Error::other(format!("no random bytes: {error}")))
}

/// Returns a seed for a core's random generator.
///
/// # Errors
/// If the operating system cannot provide random bytes.
pub fn seed() -> io::Result<u64> {
    let mut bytes = [0; 8];
    fill(&mut bytes)?;
    Ok(u64::from_le_bytes(bytes))
}
