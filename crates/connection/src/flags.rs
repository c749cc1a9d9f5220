//! The field `flags` of `CLIENT LIST`.

use std::fmt::{self, Write};

/// The letters that a session can have, in the order in which they are shown.
const LETTERS: &[u8] = b"OSMPxbtRBdcUreTI";
/// Stands for none of them.
const NONE: u8 = b'N';

/// The flags of one session.
#[derive(Clone, Copy, Debug, Default)]
pub struct Flags(u16);

impl Flags {
    /// Creates the set of those letters whose condition is true.
    #[must_use]
    pub fn of(marks: &[(bool, u8)]) -> Flags {
        Flags(marks.iter().filter(|(is_set, _)| *is_set).fold(0, |all, (_, letter)| all | bit(*letter)))
    }

    pub(crate) fn contains(self, letter: u8) -> bool {
        if letter == NONE { self.0 == 0 } else { self.0 & bit(letter) != 0 }
    }
}

fn bit(letter: u8) -> u16 {
    LETTERS.iter().position(|known| *known == letter).map_or(0, |index| 1 << index)
}

impl fmt::Display for Flags {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut letters = LETTERS.iter().chain(&[NONE]).filter(|letter| self.contains(**letter));
        letters.try_for_each(|letter| f.write_char(char::from(*letter)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_set_letters_are_shown_in_their_order() {
        assert_eq!(Flags::of(&[(true, b'I'), (false, b'x'), (true, b'O'), (true, b'e')]).to_string(), "OeI");
        assert_eq!(Flags::of(&[(false, b'x')]).to_string(), "N");
    }
}
