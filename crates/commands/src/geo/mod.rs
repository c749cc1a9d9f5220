//! Geospatial commands. Members are stored in sorted sets with their geohash as the score.

mod geohash;
mod members;
mod options;
mod search;
mod shape;

use crate::prelude::*;
use crate::sorted_set::parse_double;
use geohash::{LATITUDE, LONGITUDE, Place};
use tanist_resp::double;

pub(crate) const FILES: &[&[TableEntry]] = &[members::COMMANDS, search::COMMANDS];

const UNIT: Arg = Arg::one_of("unit", &[Arg::word("M"), Arg::word("KM"), Arg::word("FT"), Arg::word("MI")]);
const LONGITUDE_ARG: Arg = Arg::double("longitude");
const LATITUDE_ARG: Arg = Arg::double("latitude");

/// Parses the longitude at argument `i` and the latitude after it.
fn parse_place(args: Args<'_, '_>, i: usize) -> Result<Place, Error> {
    let degrees = |i: usize| args.get(i).and_then(parse_double).ok_or(Error::NOT_A_FLOAT);
    let place = Place { longitude: degrees(i)?, latitude: degrees(i + 1)? };
    if place.longitude.abs() > LONGITUDE || place.latitude.abs() > LATITUDE {
        return Err(Error::new(format!(
            "ERR invalid longitude,latitude pair {:.6},{:.6}",
            place.longitude, place.latitude
        )));
    }
    Ok(place)
}

/// Returns the length of a unit in meters.
fn unit_of(text: &[u8]) -> Result<f64, Error> {
    for (name, meters) in [("m", 1.0), ("km", 1000.0), ("ft", 0.3048), ("mi", 1609.34)] {
        if text.eq_ignore_ascii_case(name.as_bytes()) {
            return Ok(meters);
        }
    }
    Err(Error::fixed("ERR unsupported unit provided. please use M, KM, FT, MI"))
}

/// Writes a distance with four decimals.
fn reply_distance(reply: &mut Reply<'_>, distance: f64) {
    reply.bulk(double::fixed(distance, 4).as_bytes());
}

/// Writes a longitude or latitude with up to 17 decimals.
fn reply_degrees(reply: &mut Reply<'_>, degrees: f64) {
    let text = double::fixed(degrees, 17).into_bytes();
    let digits = text.iter().rposition(|c| *c != b'0').map_or(0, |last| last + 1);
    let text = text[..digits].strip_suffix(b".").unwrap_or(&text[..digits]);
    let text = if text == b"-0" { b"0" } else { text };
    match reply.proto() {
        Proto::Resp2 => reply.bulk(text),
        Proto::Resp3 => {
            reply.raw(b",");
            reply.raw(text);
            reply.raw(b"\r\n");
        }
    }
}
