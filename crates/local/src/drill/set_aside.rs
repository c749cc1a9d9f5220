//! Finds the writes of a drill in the files that the nodes have set aside.

use std::collections::HashSet;
use std::fs::{self, File};
use std::io::Read;
use std::path::Path;

use anyhow::{Context, Result};
use tanist_aof::Scanner;
use tanist_rdb::{Limits, Reader};

use crate::group::Layout;

/// Returns the keys of the strings in the files of all nodes that contain `tag`.
pub(super) fn keys(layout: &Layout, tag: &str) -> Result<HashSet<String>> {
    let mut keys = HashSet::new();
    let mut add =
        |key: &[u8]| keys.extend(str::from_utf8(key).ok().filter(|key| key.contains(tag)).map(str::to_owned));
    let directories =
        layout.nodes().filter_map(|node| fs::read_dir(layout.member_dir(node).join("set-aside")).ok());
    for path in directories.flatten().flatten().map(|entry| entry.path()) {
        let result = match path.extension().and_then(|extension| extension.to_str()) {
            Some("aof") => read_commands(&path, &mut add),
            Some("rdb") => read_snapshot(&path, &mut add),
            _ => Ok(()),
        };
        result.with_context(|| format!("cannot read {}", path.display()))?;
    }
    Ok(keys)
}

fn read_commands(path: &Path, add: &mut impl FnMut(&[u8])) -> Result<()> {
    let mut scanner = Scanner::default();
    read_pieces(path, |piece| {
        scanner.feed(piece);
        while let Some(item) = scanner.next()? {
            if let tanist_aof::Item::Commands { batch, bytes, .. } = item {
                let commands = (0..batch.len()).map(|index| batch.args(index, bytes));
                commands
                    .filter(|args| args.len() > 2 && args.at(0).eq_ignore_ascii_case(b"set"))
                    .for_each(|args| add(args.at(1)));
            }
        }
        Ok(())
    })
}

fn read_snapshot(path: &Path, add: &mut impl FnMut(&[u8])) -> Result<()> {
    let mut reader = Reader::new(Limits::ANY);
    read_pieces(path, |piece| {
        reader.feed(piece);
        loop {
            match reader.next_item()? {
                Some(tanist_rdb::Item::Entry { key, .. }) => add(key),
                Some(tanist_rdb::Item::End) | None => return Ok(()),
                Some(_) => {}
            }
        }
    })
}

fn read_pieces(path: &Path, mut take: impl FnMut(&[u8]) -> Result<()>) -> Result<()> {
    let (mut file, mut buffer) = (File::open(path)?, vec![0; 64 << 10]);
    while let length @ 1.. = file.read(&mut buffer)? {
        take(&buffer[..length])?;
    }
    Ok(())
}
