//! Damaged append-only files: the same bytes in one piece and in two must give the same commands and error, and what
//! is left after the incomplete end is cut must be whole. A base file that has lost its end stays an error.
#![cfg_attr(not(test), no_main)]

use libfuzzer_sys::fuzz_target;
use tanist_aof::{Fault, Item, ScanError, Scanner};

#[derive(Debug, PartialEq)]
struct Outcome {
    /// Offsets and bytes of commands and annotations.
    items: Vec<(u64, Vec<u8>)>,
    whole: u64,
    error: Option<ScanError>,
}

fn scan(pieces: &[&[u8]]) -> Outcome {
    let (mut scanner, mut items) = (Scanner::new(0), Vec::new());
    let mut walk = || {
        for piece in pieces {
            scanner.feed(piece);
            while let Some(item) = scanner.next()? {
                match item {
                    Item::Note { line, at } => items.push((at, line.to_vec())),
                    Item::Commands { batch, bytes, at } => {
                        let ranges = (0..batch.len()).map(|i| batch.byte_range(i));
                        items.extend(ranges.map(|range| (at + range.start as u64, bytes[range].to_vec())));
                    }
                }
            }
        }
        scanner.end()
    };
    let error = walk().err();
    Outcome { items, whole: scanner.whole_up_to(), error }
}

fuzz_target!(|data: &[u8]| {
    let Some((&at, bytes)) = data.split_first() else { return };
    let (first, second) = bytes.split_at(usize::from(at) * bytes.len() / 255);
    let outcome = scan(&[bytes]);
    assert_eq!(scan(&[first, second]), outcome);
    let cut = scan(&[&bytes[..outcome.whole as usize]]);
    assert_eq!(cut.whole, outcome.whole);
    if let Some(error) = cut.error {
        assert_eq!(error.fault, Fault::ShortenedBase);
        assert!(outcome.error.is_some(), "the cut has damaged a whole file");
    }
});
