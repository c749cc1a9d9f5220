//! The checks of the fuzz targets, which panic if a parser misbehaves. Each also gives its input valid checksums, since
//! random bytes would not get past them.

use std::ops::ControlFlow;

use tanist_replication::Timestamp;

use super::{Catalog, Document, Manifest, Ownership, Segment, Timeline, Trailer};
use crate::list::Report;
use crate::log::Scanner;
use crate::restore::search::Place;
use crate::time::Second;

/// Reads the input as an object, as the uncompressed contents of one, and as a line with a trailer before the entries.
pub fn segment(data: &[u8]) {
    for object in [data, &zstd::bulk::compress(data, 1).unwrap()] {
        assert!(Segment::decode("other", object).is_err());
    }
    let mut parts = data.splitn(2, |byte| *byte == b'\n');
    let (Some(Ok(trailer)), Some(entries)) =
        (parts.next().map(serde_json::from_slice::<Trailer>), parts.next())
    else {
        return;
    };
    if let Ok(segment) = Segment::decode(&trailer.name(), &trailer.encode(entries).unwrap()) {
        assert_eq!((&segment.trailer, &*segment.entries), (&trailer, entries));
    }
    if let Ok(ControlFlow::Continue(length)) =
        Scanner::default().scan(entries, |_| Ok(ControlFlow::Continue(())))
    {
        assert!(length <= entries.len());
    }
}

/// Reads the input as a document, and its lines as the manifests and the last trailers of an archive.
pub fn manifests(data: &[u8]) {
    _ = (Document::decode::<Manifest>(data), Document::decode::<Ownership>(data));
    let mut catalog = Catalog::default();
    for line in data.split(|byte| *byte == b'\n') {
        if let Ok(manifest) = serde_json::from_slice::<Manifest>(line) {
            assert_eq!(Document::decode::<Manifest>(&Document::encode(&manifest)).unwrap(), manifest);
            catalog.timelines.push(Timeline { snapshots: vec![manifest], tail: None, is_damaged: false });
        } else if let (Some(timeline), Ok(tail)) =
            (catalog.timelines.last_mut(), serde_json::from_slice(line))
        {
            timeline.tail = Some(tail);
        }
    }
    if let Some(cover) = catalog.newest() {
        assert!(
            cover
                .timelines
                .iter()
                .all(|timeline| timeline.readings(cover.second).iter().all(|it| timeline.base(it).is_some()))
        );
    }
    assert!(!Report::of(&catalog).text().is_empty());
}

/// Reads the input as the value of `--at` and of `--before`, and as a timestamp of a log. Each must survive being printed.
pub fn time(text: &str) {
    // Before 1972, some offsets had seconds, which are not printed.
    if let Ok(second @ Second(100_000_000..)) = Second::parse(text) {
        assert_eq!(Second::parse(&second.to_string()), Ok(second));
    }
    if let Some(time) = Timestamp::parse(text) {
        assert_eq!(Timestamp::parse(&time.to_string()), Some(time));
    }
    if let Some(place) = Place::parse(text) {
        assert_eq!(Place::parse(&place.to_string()), Some(place));
    }
}
