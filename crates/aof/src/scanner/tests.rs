use super::*;
use crate::block::{begin_block, seal_block};
use proptest::prelude::*;

/// A file with a transaction, annotations and binary data, as Redis 8.0 writes it.
fn sample() -> Vec<u8> {
    let mut file = b"#TS:1700000000\r\n".to_vec();
    let commands: [&[&[u8]]; 8] = [
        &[b"SELECT", b"0"],
        &[b"set", b"a", b"\r\n*1\r\n#\0\xff"],
        &[b"MULTI"],
        &[b"SET", b"x", b""],
        &[b"RPUSH", b"list", b"0123456789abcdef"],
        &[b"EXEC"],
        &[b"DEL", b"a"],
        &[b"PING"],
    ];
    for (i, args) in commands.iter().enumerate() {
        if i == 6 {
            file.extend_from_slice(b"#TANIST-LOG:5:-:x\r\n#\n");
        }
        let args: Vec<_> = args.iter().map(|arg| Some(*arg)).collect();
        for arg in std::iter::once(None).chain(args.iter().copied()) {
            match arg {
                None => file.extend_from_slice(format!("*{}\r\n", args.len()).as_bytes()),
                Some(arg) => {
                    file.extend_from_slice(format!("${}\r\n", arg.len()).as_bytes());
                    file.extend_from_slice(arg);
                    file.extend_from_slice(b"\r\n");
                }
            }
        }
    }
    file
}

/// Everything that a scanner returns for a file, with runs of commands split into single ones.
#[derive(Debug, PartialEq, Clone)]
struct Outcome {
    items: Vec<(u64, Vec<u8>)>,
    whole: u64,
    error: Option<ScanError>,
}

fn scan<'a>(pieces: impl IntoIterator<Item = &'a [u8]>) -> Outcome {
    let mut scanner = Scanner::new(0);
    let mut items = Vec::new();
    let error = scan_into(&mut scanner, pieces, &mut items).err();
    Outcome { items, whole: scanner.whole_up_to(), error }
}

fn scan_into<'a>(
    scanner: &mut Scanner,
    pieces: impl IntoIterator<Item = &'a [u8]>,
    items: &mut Vec<(u64, Vec<u8>)>,
) -> Result<(), ScanError> {
    for piece in pieces {
        scanner.feed(piece);
        while let Some(item) = scanner.next()? {
            match item {
                Item::Note { line, at } => items.push((at, line.to_vec())),
                Item::Commands { batch, bytes, at } => {
                    assert!(batch.is_contiguous() && !batch.is_empty());
                    let range =
                        |i| (at + batch.byte_range(i).start as u64, bytes[batch.byte_range(i)].to_vec());
                    items.extend((0..batch.len()).map(range));
                }
            }
        }
    }
    scanner.end()
}

fn error_of(file: &[u8]) -> String {
    let error = scan([file]).error.expect("an error");
    assert_eq!(scan(file.chunks(1)).error, Some(error), "in single bytes");
    error.to_string()
}

#[test]
fn whole_file_is_split_into_commands_and_notes() {
    let file = sample();
    let outcome = scan([&file[..]]);
    assert_eq!((outcome.error, outcome.whole), (None, file.len() as u64));
    assert_eq!(outcome.items.len(), 11);
    assert_eq!(outcome.items[0], (0, b"#TS:1700000000".to_vec()));
    assert_eq!(outcome.items[8].1, b"#");
    let commands: usize =
        outcome.items.iter().filter(|(_, bytes)| bytes[0] == b'*').map(|(_, b)| b.len()).sum();
    assert_eq!(commands + "#TS:1700000000\r\n#TANIST-LOG:5:-:x\r\n#\n".len(), file.len());
}

#[test]
fn faults_are_reported_with_offset_and_cause() {
    for (file, expected) in [
        ("PING\r\n", "at offset 0: expected a command ('*'), found 'P'"),
        ("*1\r\n$4\r\nPING\r\n\r\n", "at offset 14: expected a command ('*'), found '\\r'"),
        ("*1\r\n:4\r\n", "at offset 4: expected an argument ('$'), found ':'"),
        ("*0\r\n", "at offset 1: invalid number of arguments"),
        ("*-1\r\n", "at offset 1: invalid number of arguments"),
        ("*4444444444\r\n$x", "at offset 1: invalid number of arguments"),
        ("*1\r\n$-1\r\n", "at offset 5: invalid length of an argument"),
        ("*1\r\n$4294967295\r\n", "at offset 5: invalid length of an argument"),
        ("*1\r\n$3\r\nPING\r\n", "at offset 11: expected the end of a line (CR LF), found 'G'"),
        ("*1\n$4\r\n", "at offset 2: expected the end of a line (CR LF), found '\\n'"),
        ("*1\r\n$4\r\nEXEC\r\n", "at offset 0: EXEC without MULTI"),
        (
            "*1\r\n$4\r\nPING\r\n*1\r\n$4\r\nEXEC\r\n*2\r\n$4\r\nPING\r\n$1",
            "at offset 14: EXEC without MULTI",
        ),
        ("*1\r\n$5\r\nMULTI\r\n*1\r\n$5\r\nmulti\r\n", "at offset 15: MULTI within a transaction"),
        ("*1\r\n$4\r\nPING\r\n*1\r\n$4\r\nPI", "at offset 14: the file ends within a command"),
        ("*1\r\n$4\r\nPING\r\n*1\r\n$5\r\nMULTI\r\n*", "at offset 14: the file ends within a transaction"),
        ("#TS:1\r\n#TS", "at offset 7: the file ends within an annotation"),
    ] {
        assert_eq!(error_of(file.as_bytes()), expected, "{file:?}");
    }
    let long = [b"#", &[b'x'; MAX_NOTE + 1][..]].concat();
    assert_eq!(error_of(&long), "at offset 0: an annotation ('#') that does not end");
}

#[test]
fn zeros_are_an_incomplete_end_unless_data_follows() {
    let ping = "*1\r\n$4\r\nPING\r\n";
    for (lost, at) in [("", 14), ("*1\r\n$4\r\nPI", 26)] {
        let mut file = [ping.as_bytes(), lost.as_bytes(), &[0; 5000]].concat();
        assert_eq!(error_of(&file), "at offset 14: the file ends with zero bytes");
        assert!(scan([&file[..]]).error.is_some_and(|e| e.is_incomplete_end()));
        file.push(b'*');
        assert!(error_of(&file).starts_with(&format!("at offset {at}: ")), "{}", error_of(&file));
    }
}

/// A file that is cut anywhere gives the first items of the whole file.
#[test]
fn cut_file_gives_a_shorter_result() {
    let file = sample();
    let whole = scan([&file[..]]);
    for length in 0..file.len() {
        let cut = scan([&file[..length]]);
        assert_eq!(cut.items, whole.items[..cut.items.len()], "{length}");
        assert!(cut.whole <= length as u64);
        match cut.error {
            None => assert_eq!(cut.whole, length as u64),
            Some(error) => assert!(error.is_incomplete_end() && error.at == cut.whole, "{length}: {error}"),
        }
        let repaired = scan([&file[..cut.whole as usize]]);
        assert_eq!((repaired.error, repaired.whole), (None, cut.whole), "{length}");
    }
}

/// Whatever bit is wrong: the items before it are returned, and an error has a position in the file.
#[test]
fn wrong_bit_gives_an_error_or_other_data() {
    let file = sample();
    let whole = scan([&file[..]]);
    for (at, bit) in (0..file.len()).flat_map(|at| (0..8).map(move |bit| (at, bit))) {
        let mut damaged = file.clone();
        damaged[at] ^= 1 << bit;
        let outcome = scan([&damaged[..]]);
        let before =
            whole.items.iter().take_while(|(start, item)| *start as usize + item.len() + 2 <= at).count();
        assert_eq!(outcome.items[..before], whole.items[..before], "{at} {bit}");
        assert!(outcome.error.is_none_or(|e| e.at < file.len() as u64), "{at} {bit}: {outcome:?}");
        assert_eq!(scan(damaged.chunks(3)), outcome, "{at} {bit}");
    }
}

/// More commands than an item has; a fault is found after those before it.
#[test]
fn long_runs_are_split() {
    let set = "*3\r\n$3\r\nSET\r\n$1\r\na\r\n$1\r\n1\r\n";
    let file = set.repeat(1000) + "x";
    let outcome = scan([file.as_bytes()]);
    assert_eq!((outcome.items.len(), outcome.whole), (1000, file.len() as u64 - 1));
    assert_eq!(outcome.error.map(|e| e.at), Some(file.len() as u64 - 1));
}

/// The buffer is as large as the piece and the incomplete command before it.
#[test]
fn memory_is_bounded_by_the_largest_command() {
    let mut scanner = Scanner::new(0);
    let piece = sample();
    for _ in 0..1000 {
        scanner.feed(&piece);
        while scanner.next().expect("valid").is_some() {}
    }
    assert!(scanner.buf.capacity() <= 4 * piece.len());
    assert_eq!(scanner.whole_up_to(), 1000 * piece.len() as u64);
}

/// A file in blocks, with the offsets at which they end. Everything before the last `unsynced` blocks was synced.
fn blocks(contents: &[&str], unsynced: usize) -> (Vec<u8>, Vec<usize>) {
    let mut file = FIRST_LINE.to_vec();
    let mut ends = vec![file.len()];
    for (i, content) in contents.iter().enumerate() {
        let synced = ends[i.min(contents.len() - unsynced)];
        let start = file.len();
        begin_block(content.len(), (start - synced) as u64, &mut file);
        file.extend_from_slice(content.as_bytes());
        seal_block(&mut file[start..]);
        ends.push(file.len());
    }
    (file, ends)
}

const SET: &str = "*3\r\n$3\r\nSET\r\n$1\r\na\r\n$5\r\n#SUM:\r\n";

/// No power failure changes a byte, so this also holds in the last block.
#[test]
fn changed_byte_is_an_error() {
    let two = SET.repeat(2);
    let (file, ends) = blocks(&[SET, &two, SET, SET], 1);
    assert_eq!(scan([&file[..]]).error, None);
    for at in FIRST_LINE.len()..file.len() {
        let mut damaged = file.clone();
        damaged[at] ^= 1;
        let outcome = scan([&damaged[..]]);
        assert_eq!(scan(damaged.chunks(7)), outcome, "{at}");
        let start = ends.iter().rfind(|&&end| end <= at).copied().expect("the first line");
        let Some(error) = outcome.error else {
            // An unknown annotation; the commands after it are right.
            assert!((1..BLOCK.len()).contains(&(at - start)), "{at}");
            continue;
        };
        assert_eq!(outcome.whole, start as u64);
        assert!(!error.is_incomplete_end(), "{at}: {error}");
    }
}

#[test]
fn zeros_are_an_error_only_in_data_that_was_synced() {
    let (file, ends) = blocks(&[SET, SET, SET], 1);
    for block in 1..=3 {
        let mut damaged = file.clone();
        damaged[ends[block] - 5..ends[block]].fill(0);
        assert_eq!(scan([&damaged[..]]).error.map(|error| error.is_incomplete_end()), Some(block == 3));
    }
}

/// Other servers append commands without checksums.
#[test]
fn damage_in_commands_after_a_block_is_an_error() {
    let (mut file, _) = blocks(&[SET], 1);
    file.extend_from_slice(SET.as_bytes());
    let (length, start) = (file.len(), file.len() - SET.len());
    assert_eq!(scan([&file[..]]).whole, length as u64);
    file.extend_from_slice(SET.as_bytes());
    file[length] = 0;
    assert_eq!(error_of(&file), format!("at offset {length}: expected a command ('*'), found '\\x00'"));
    file[length] = b'*';
    file[start] = b'x';
    assert!(error_of(&file).starts_with("at offset"));
}

proptest! {
    /// A power failure can lose any parts of what was not synced.
    #[test]
    fn lost_parts_are_an_incomplete_end(
        sizes in proptest::collection::vec(1..5usize, 1..12),
        unsynced in 0..12usize,
        lost in proptest::collection::vec(any::<bool>(), 64),
        length in 0..3000usize,
    ) {
        let contents: Vec<String> = sizes.iter().map(|&size| SET.repeat(size)).collect();
        let contents: Vec<&str> = contents.iter().map(String::as_str).collect();
        let unsynced = unsynced.min(contents.len());
        let (whole, ends) = blocks(&contents, unsynced);
        let safe = ends[contents.len() - unsynced];
        let mut file = whole.clone();
        for (at, byte) in file.iter_mut().enumerate().skip(safe) {
            if lost[at / 64 % 64] {
                *byte = 0;
            }
        }
        file.truncate(length.max(safe));
        let outcome = scan([&file[..]]);
        prop_assert_eq!(&scan(file.chunks(33)), &outcome);
        let kept = outcome.whole as usize;
        prop_assert!(kept >= safe && file[..kept] == whole[..kept]);
        match outcome.error {
            None => prop_assert_eq!(kept, file.len()),
            Some(error) => prop_assert!(error.is_incomplete_end() && error.at == outcome.whole, "{}", error),
        }
    }

    #[test]
    fn pieces_do_not_matter(
        cuts in proptest::collection::vec(0..400usize, 0..8),
        damage in proptest::option::of((0..300usize, any::<u8>())),
    ) {
        let mut file = sample();
        if let Some((at, byte)) = damage {
            let at = at % file.len();
            file[at] = byte;
        }
        let mut cuts: Vec<_> = cuts.into_iter().map(|cut| cut.min(file.len())).chain([0, file.len()]).collect();
        cuts.sort_unstable();
        let pieces = cuts.windows(2).map(|w| &file[w[0]..w[1]]);
        prop_assert_eq!(scan(pieces), scan([&file[..]]));
    }

    #[test]
    fn damaged_blocks_are_judged_alike_in_any_pieces(
        changes in proptest::collection::vec((0..200usize, prop::sample::select(b"\0\n#*09x".to_vec()), any::<bool>()), 1..4),
    ) {
        let (mut file, _) = blocks(&[SET, SET, SET], 2);
        for (at, byte, is_inserted) in changes {
            let at = at % file.len();
            file.splice(at..at + usize::from(!is_inserted), [byte]);
        }
        prop_assert_eq!(scan(file.chunks(1)), scan([&file[..]]));
    }

    #[test]
    fn random_bytes_do_not_panic(file in proptest::collection::vec(prop_oneof![Just(b'*'), Just(b'$'), Just(b'\r'), Just(b'\n'), Just(b'1'), any::<u8>()], 0..60)) {
        prop_assert_eq!(scan(file.chunks(1)), scan([&file[..]]));
    }

    /// Files of any parts, in two pieces. What is left after a cut is whole.
    #[test]
    fn parts_in_any_order_are_read_alike(
        parts in proptest::collection::vec((0..9usize, any::<u8>()), 0..12),
        split in any::<prop::sample::Index>(),
    ) {
        let mut file = Vec::new();
        for (kind, byte) in parts {
            let start = file.len();
            match kind {
                0 => file.extend_from_slice(FIRST_LINE),
                1 => file.extend_from_slice(SET.as_bytes()),
                2 => file.extend_from_slice(b"*1\r\n$5\r\nMULTI\r\n"),
                3 => file.extend_from_slice(b"*1\r\n$4\r\nEXEC\r\n"),
                4 => file.extend_from_slice(&[0; 20]),
                5 => file.extend_from_slice(b"#SUM:"),
                6 => file.push(byte),
                _ => {
                    let content = if kind == 7 { SET } else { "" };
                    begin_block(content.len(), u64::from(byte), &mut file);
                    file.extend_from_slice(content.as_bytes());
                    seal_block(&mut file[start..]);
                }
            }
        }
        let outcome = scan([&file[..]]);
        let (first, second) = file.split_at(split.index(file.len() + 1));
        prop_assert_eq!(&scan([first, second]), &outcome);
        let cut = scan([&file[..outcome.whole as usize]]);
        prop_assert_eq!((cut.whole, cut.error), (outcome.whole, None));
    }
}

#[test]
fn last_block_says_what_was_not_synced() {
    let block = |unsynced: u64| {
        let mut block = Vec::new();
        begin_block(14, unsynced, &mut block);
        block.extend_from_slice(b"*1\r\n$4\r\nPING\r\n");
        seal_block(&mut block);
        block
    };
    let (first, second) = (block(0), block(10));
    let (start, end) = (FIRST_LINE.len() + first.len() - 10, FIRST_LINE.len() + first.len() + second.len());
    // Another server may have appended something.
    let file = [FIRST_LINE, &first, &second, b"*1\r\n$4\r\nPING\r\n"].concat();
    let mut scanner = Scanner::new(0);
    scan_into(&mut scanner, [&file[..]], &mut Vec::new()).unwrap();
    assert_eq!(scanner.unsynced(), Some(start as u64..end as u64));
}

#[test]
fn deleted_command_is_no_incomplete_end_even_if_nothing_was_synced() {
    const PING: &str = "*1\r\n$4\r\nPING\r\n";
    const FLUSHALL: &str = "*1\r\n$8\r\nFLUSHALL\r\n";
    for middle in [FLUSHALL.to_owned(), format!("#TS:1\r\n{PING}{FLUSHALL}{PING}")] {
        let mut file = FIRST_LINE.to_vec();
        for entries in [PING, &middle, PING] {
            let mut block = Vec::new();
            begin_block(entries.len(), file.len() as u64, &mut block);
            block.extend_from_slice(entries.as_bytes());
            seal_block(&mut block);
            file.append(&mut block);
        }
        let edited = String::from_utf8(file).expect("text").replace(FLUSHALL, "").into_bytes();
        assert!(error_of(&edited).contains("wrong checksum"), "{}", error_of(&edited));
        assert_eq!(scan(edited.chunks(1)), scan([&edited[..]]));

        let mut scanner = Scanner::without_checksums(0);
        scanner.feed(&edited);
        while scanner.next().expect("whole commands").is_some() {}
        assert_eq!((scanner.end(), scanner.whole_up_to()), (Ok(()), edited.len() as u64));
    }
}

#[test]
fn base_of_commands_is_whole_only_with_its_second_header() {
    let header = "#TANIST-LOG:7:-:x\r\n";
    let head = format!("#TS:1\r\n{header}");
    let file = format!("{head}{}{header}", "*1\r\n$4\r\nPING\r\n".repeat(2));
    for length in head.len()..=file.len() {
        let mut scanner = Scanner::new(0);
        scanner.feed(&file.as_bytes()[..length]);
        while scanner.next().unwrap().is_some() {}
        let fault = scanner.end().err().map(|error| error.fault);
        assert_eq!(fault, (length < file.len()).then_some(Fault::ShortenedBase), "{length}");
    }
}
