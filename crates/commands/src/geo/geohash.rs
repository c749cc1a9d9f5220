//! Geohashes: coordinates as integers, where nearby points usually have nearby numbers.
//!
//! Longitude and latitude are halved in turn; each halving adds a bit, 1 for the upper half. 26 halvings of
//! each give 52 bits, the score of a member. Latitudes end at the edge of the square Mercator map.

/// Maximum longitude in degrees.
pub(super) const LONGITUDE: f64 = 180.0;
/// Maximum latitude in degrees.
pub(super) const LATITUDE: f64 = 85.05112878;
/// Halvings of each axis for a score.
pub(super) const STEPS: u32 = 26;

/// A point, in degrees.
#[derive(Clone, Copy, PartialEq, Debug)]
pub(super) struct Place {
    pub(super) longitude: f64,
    pub(super) latitude: f64,
}

/// A rectangle on the map, in degrees.
#[derive(Clone, Copy, PartialEq, Debug)]
pub(super) struct Area {
    pub(super) longitude: (f64, f64),
    pub(super) latitude: (f64, f64),
}

/// The part of the map that is left after `steps` halvings of each axis.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Cell {
    bits: u64,
    steps: u32,
}

/// Spreads the bits of `n` to the even bit positions.
fn spread(n: u32) -> u64 {
    let mut n = u64::from(n);
    for (by, mask) in [
        (16, 0x0000_FFFF_0000_FFFF),
        (8, 0x00FF_00FF_00FF_00FF),
        (4, 0x0F0F_0F0F_0F0F_0F0F),
        (2, 0x3333_3333_3333_3333),
        (1, 0x5555_5555_5555_5555),
    ] {
        n = (n | n << by) & mask;
    }
    n
}

/// Inverse of [`spread`].
fn compact(n: u64) -> u32 {
    let mut n = n & 0x5555_5555_5555_5555;
    for (by, mask) in [
        (1, 0x3333_3333_3333_3333),
        (2, 0x0F0F_0F0F_0F0F_0F0F),
        (4, 0x00FF_00FF_00FF_00FF),
        (8, 0x0000_FFFF_0000_FFFF),
        (16, 0x0000_0000_FFFF_FFFF),
    ] {
        n = (n | n >> by) & mask;
    }
    n as u32
}

impl Cell {
    /// Returns the cell of a point after `steps` halvings. The axes end at the given maximum longitude and
    /// latitude.
    fn within(place: Place, steps: u32, (longitude, latitude): (f64, f64)) -> Cell {
        let count = (1u64 << steps) as f64;
        let index = |value: f64, max: f64| ((value + max) / (max + max) * count) as u32;
        let bits = spread(index(place.latitude, latitude)) | spread(index(place.longitude, longitude)) << 1;
        Cell { bits, steps }
    }

    pub(super) fn of(place: Place, steps: u32) -> Cell {
        Cell::within(place, steps, (LONGITUDE, LATITUDE))
    }

    /// Returns the cell of a score. Scores that no point has give some valid point.
    pub(super) fn of_score(score: f64) -> Cell {
        Cell { bits: truncated(score), steps: STEPS }
    }

    /// The range of scores in this cell, end excluded.
    pub(super) fn scores(self) -> (f64, f64) {
        let shift = 2 * (STEPS - self.steps);
        ((self.bits << shift) as f64, ((self.bits + 1) << shift) as f64)
    }

    pub(super) fn area(self) -> Area {
        let count = (1u64 << self.steps) as f64;
        let interval = |index: u32, max: f64| {
            let at = |n: u32| -max + f64::from(n) / count * (max + max);
            (at(index), at(index.wrapping_add(1)))
        };
        Area {
            longitude: interval(compact(self.bits >> 1), LONGITUDE),
            latitude: interval(compact(self.bits), LATITUDE),
        }
    }

    /// The center.
    pub(super) fn place(self) -> Place {
        let Area { longitude, latitude } = self.area();
        let middle = |(from, to): (f64, f64), max: f64| ((from + to) / 2.0).clamp(-max, max);
        Place { longitude: middle(longitude, LONGITUDE), latitude: middle(latitude, LATITUDE) }
    }

    /// Returns the cell of the same size that is `east` and `north` cells away. The map wraps around at its
    /// edges.
    pub(super) fn neighbor(self, east: i32, north: i32) -> Cell {
        let mask = u32::MAX >> (32 - self.steps);
        // The maximum longitude and latitude are one past the last cell; they stay there if not moved.
        let shift = |index: u32, by: i32| if by == 0 { index } else { index.wrapping_add_signed(by) & mask };
        let (longitude, latitude) = (shift(compact(self.bits >> 1), east), shift(compact(self.bits), north));
        Cell { bits: spread(latitude) | spread(longitude) << 1, steps: self.steps }
    }
}

/// Returns the standard geohash text with eleven letters. It uses latitudes up to 90 degrees; the last letter
/// is always `0`, because 52 bits are only enough for ten.
pub(super) fn text(place: Place) -> [u8; 11] {
    const LETTERS: &[u8; 32] = b"0123456789bcdefghjkmnpqrstuvwxyz";
    let bits = Cell::within(place, STEPS, (180.0, 90.0)).bits;
    let mut text = [LETTERS[0]; 11];
    for (n, letter) in text.iter_mut().take(10).enumerate() {
        *letter = LETTERS[(bits >> (52 - 5 * (n + 1)) & 31) as usize];
    }
    text
}

/// Converts a score to an integer. Out-of-range scores give the same result as Redis on x86-64.
fn truncated(score: f64) -> u64 {
    const TWO_POW_63: f64 = 9_223_372_036_854_775_808.0;
    if score < TWO_POW_63 {
        return score as i64 as u64;
    }
    let rest = if score - TWO_POW_63 < TWO_POW_63 { (score - TWO_POW_63) as u64 } else { 1 << 63 };
    rest ^ 1 << 63
}

#[cfg(test)]
mod tests {
    use super::*;

    const PALERMO: Place = Place { longitude: 13.361389, latitude: 38.115556 };

    #[test]
    fn known_point_has_known_score_and_text() {
        let cell = Cell::of(PALERMO, STEPS);
        assert_eq!(cell.scores().0, 3_479_099_956_230_698.0);
        assert_eq!(&text(Cell::of_score(3_479_099_956_230_698.0).place()), b"sqc8b49rny0");
    }

    #[test]
    fn decoded_score_is_near_the_original_point() {
        for place in [
            PALERMO,
            Place { longitude: -180.0, latitude: -LATITUDE },
            Place { longitude: 0.0, latitude: 0.0 },
            Place { longitude: 179.99, latitude: 85.0 },
        ] {
            let back = Cell::of_score(Cell::of(place, STEPS).scores().0).place();
            assert!((back.longitude - place.longitude).abs() < 3e-6, "{place:?} {back:?}");
            assert!((back.latitude - place.latitude).abs() < 2e-6, "{place:?} {back:?}");
        }
    }

    #[test]
    fn neighbors_are_adjacent_and_wrap_around() {
        for steps in 1..=STEPS {
            let cell = Cell::of(PALERMO, steps);
            assert_eq!(cell.neighbor(1, -1).neighbor(-1, 1), cell);
            if steps > 2 {
                assert_eq!(cell.neighbor(1, 0).area().longitude.0, cell.area().longitude.1);
                assert_eq!(cell.neighbor(0, -1).area().latitude.1, cell.area().latitude.0);
            }
        }
        let east = Cell::of(Place { longitude: 179.9, latitude: 0.0 }, 8);
        assert_eq!(east.neighbor(1, 0).area().longitude.0, -180.0);
    }

    #[test]
    fn invalid_scores_decode_to_valid_points() {
        for score in [-1.0, 1e17, 1e300, -1e300, f64::INFINITY, f64::NEG_INFINITY, 1.5] {
            let place = Cell::of_score(score).place();
            assert!(place.longitude.abs() <= LONGITUDE && place.latitude.abs() <= LATITUDE, "{score}");
        }
    }
}
