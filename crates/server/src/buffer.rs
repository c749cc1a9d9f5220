//! Read buffer of a connection, with the parser.
//!
//! Each I/O thread has a small pool of them and lends one to a connection that has data to read, so idle connections
//! hold none. A command with a large argument gets an allocation of its own size, which the node may keep.

use bytes::buf::Limit;
use bytes::{BufMut as _, Bytes};
use tanist_node::{MIN_SHARED, Preparation, Preparer, size_class};
use tanist_resp::{Batch, Limits, Progress, ProtocolError};

/// Initial capacity in bytes: a pipeline of hundreds of small commands.
pub(crate) const INITIAL_CAPACITY: usize = 64 * 1024;
/// Larger buffers are freed instead of returned to the pool.
const MAX_POOLED: usize = 256 * 1024;
/// A large argument announces its length. The buffer grows to that length, but at most to this multiple of the bytes
/// received.
const GROWTH_FACTOR: usize = 4;
/// It grows to this length at once when some of the argument has arrived, so that most are never moved.
const FIRST_GROWTH: usize = 2 << 20;
/// Minimum free space for a read.
const MIN_READ_SPACE: usize = 16 * 1024;
/// Space for the options that follow a large argument, in bytes.
const OPTIONS: usize = 256;
/// Executed commands of a halted batch are freed from this size on.
const MIN_FREED: usize = 4096;

/// A read buffer and its parser.
#[derive(Debug)]
pub(crate) struct Buffer {
    /// Those from `start` on have been read and not executed yet.
    bytes: Vec<u8>,
    start: usize,
    /// The part of the capacity that is used.
    size: usize,
    pub(crate) batch: Batch,
    /// That of `batch`.
    preparation: Preparation,
    /// Length in bytes of the parsed commands.
    parsed: usize,
}

/// Parsed commands and their bytes.
pub(crate) struct Commands<'a> {
    pub(crate) batch: &'a Batch,
    pub(crate) preparation: &'a Preparation,
    /// They begin with the commands.
    pub(crate) bytes: &'a [u8],
    /// The allocation of `bytes`, if the commands fill it. The node may keep it.
    pub(crate) allocation: Option<Bytes>,
}

impl Buffer {
    pub(crate) fn new() -> Buffer {
        Buffer {
            bytes: Vec::with_capacity(INITIAL_CAPACITY),
            start: 0,
            size: INITIAL_CAPACITY,
            batch: Batch::new(),
            preparation: Preparation::default(),
            parsed: 0,
        }
    }

    /// Number of bytes not executed yet.
    pub(crate) fn len(&self) -> usize {
        self.bytes.len() - self.start
    }

    /// Number of bytes not parsed yet. Parsed arguments of an incomplete command are not counted.
    pub(crate) fn unread(&self) -> usize {
        self.len().saturating_sub(self.batch.bytes_parsed())
    }

    /// Size of the buffer in bytes.
    pub(crate) fn capacity(&self) -> usize {
        self.size
    }

    /// The part of that size that has input or will get it soon. The rest is untouched or about to be freed.
    pub(crate) fn occupied(&self) -> usize {
        self.size.min(self.len().max(self.batch.bytes_needed()) + MIN_READ_SPACE)
    }

    fn free(&self) -> usize {
        self.capacity() - self.bytes.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Whether much of a large argument is still to be received.
    pub(crate) fn awaits_large_arg(&self) -> bool {
        self.batch.bytes_needed() > self.len() + MIN_READ_SPACE
    }

    /// The bytes not executed yet; the parser's positions refer to them.
    pub(crate) fn waiting(&self) -> &[u8] {
        &self.bytes[self.start..]
    }

    /// Copies back bytes that were stored outside of the buffer.
    pub(crate) fn restore(&mut self, stashed: &[u8]) {
        debug_assert!(self.is_empty() && stashed.len() <= INITIAL_CAPACITY);
        self.start = 0;
        stashed.clone_into(&mut self.bytes);
    }

    /// Returns the end of the buffer, for a read of at most `max` bytes. Moves the data or grows the buffer if there is too
    /// little space.
    #[inline]
    pub(crate) fn read_space(&mut self, max: usize) -> Limit<&mut Vec<u8>> {
        if !self.bytes.is_empty() || self.size < INITIAL_CAPACITY {
            self.make_space();
        }
        let space = self.free().min(max);
        (&mut self.bytes).limit(space)
    }

    fn make_space(&mut self) {
        let (needed, len) = (self.batch.bytes_needed(), self.len());
        if self.start > 0 && self.size > MAX_POOLED.max(GROWTH_FACTOR * len.max(needed)) {
            // The input that had needed this size has run.
            self.bytes.drain(..std::mem::take(&mut self.start));
            self.resize((len + MIN_READ_SPACE).max(MAX_POOLED));
        }
        // Only the first argument that is large: a command with many would be moved for each.
        let is_large = needed.saturating_sub(self.batch.bytes_parsed()) >= MIN_SHARED
            && self.batch.bytes_parsed() < MIN_SHARED;
        if self.start > 0 && (is_large || self.is_empty() || self.free() < MIN_READ_SPACE) {
            self.bytes.drain(..std::mem::take(&mut self.start));
        }
        // Only when a part of it has been received, so that announcements alone take no memory.
        let first = if len >= MIN_READ_SPACE { FIRST_GROWTH } else { 0 };
        let allowed = (needed + OPTIONS).min(first.max(GROWTH_FACTOR * len));
        let is_short = self.free() < MIN_READ_SPACE;
        if is_large && (allowed == needed + OPTIONS || is_short && allowed > self.size) && len < needed {
            self.resize(allowed);
        } else if self.free() == 0 || is_short && self.start + needed <= self.bytes.len() {
            // After a second large argument, more are likely.
            let has_many =
                self.batch.bytes_parsed() >= MIN_SHARED && self.awaits_large_arg() && len < FIRST_GROWTH;
            self.size = (if has_many { GROWTH_FACTOR } else { 2 } * self.size).max(needed.min(allowed));
            self.bytes.reserve_exact(self.size - self.bytes.len());
        }
    }

    /// Number of bytes that follow the parsed commands.
    pub(crate) fn beyond_batch(&self) -> usize {
        self.len() - self.parsed
    }

    /// Number of bytes that are known to belong to the command at which the parser has stopped.
    pub(crate) fn of_last_command(&self) -> usize {
        self.batch.bytes_needed().min(self.beyond_batch()).max(self.batch.bytes_parsed())
    }

    /// Like [`Buffer::read_space`] while the batch is halted, which may last: the buffer keeps little more than its content.
    pub(crate) fn space_beyond_batch(&mut self, max: usize) -> Limit<&mut Vec<u8>> {
        let size = (self.len() + self.beyond_batch().max(MIN_READ_SPACE)).max(INITIAL_CAPACITY);
        if self.free() == 0 || self.size > 2 * size {
            self.bytes.drain(..std::mem::take(&mut self.start));
            self.resize(size);
        }
        let space = self.free().min(max);
        (&mut self.bytes).limit(space)
    }

    fn resize(&mut self, size: usize) {
        self.size = size;
        self.bytes.reserve_exact(size_class(size) - self.bytes.len());
        self.bytes.shrink_to(size_class(size));
    }

    /// The node counts only the size class of the argument, which the rest of the command may exceed by a few bytes.
    fn release_uncounted(&mut self) {
        let argument = self.batch.args(0, self.waiting()).iter().map(<[u8]>::len).max().unwrap_or(0);
        if self.bytes.capacity() > size_class(argument) {
            tanist_runtime::pages::release(self.bytes.spare_capacity_mut());
        }
    }

    /// Calls `run` with the parsed commands. It returns whether they have ended.
    #[inline]
    pub(crate) fn lend(&mut self, run: impl FnOnce(Commands<'_>) -> bool) {
        if self.parsed < MIN_SHARED || self.capacity() - self.parsed > OPTIONS || self.batch.is_empty() {
            let (batch, preparation) = (&self.batch, &self.preparation);
            if run(Commands { batch, preparation, bytes: self.waiting(), allocation: None }) {
                self.drop_parsed();
            }
            return;
        }
        self.release_uncounted();
        let (batch, preparation) = (&self.batch, &self.preparation);
        // If the next command has the same size, its beginning then need not be moved.
        let next = Some(self.bytes.capacity()).filter(|last| *last <= MAX_POOLED).unwrap_or(INITIAL_CAPACITY);
        let request = Bytes::from(std::mem::take(&mut self.bytes));
        if run(Commands {
            batch,
            preparation,
            bytes: &request[self.start..],
            allocation: Some(request.clone()),
        }) {
            self.drop_parsed();
            self.size = INITIAL_CAPACITY;
            self.bytes.reserve_exact(next);
            self.bytes.extend_from_slice(&request[std::mem::take(&mut self.start)..]);
        } else {
            self.bytes = request.into();
        }
    }

    pub(crate) fn preparation(&self) -> &Preparation {
        &self.preparation
    }

    /// Parses and prepares up to `max` commands.
    pub(crate) fn parse(
        &mut self,
        preparer: &Preparer,
        limits: &Limits,
        max: usize,
    ) -> Result<Progress, ProtocolError> {
        let bytes = &self.bytes[self.start..];
        // A large command is a batch of its own, so that its memory is not kept for a later one that waits.
        let is_large = self.batch.bytes_needed().max(self.batch.bytes_parsed()) >= MIN_SHARED;
        let progress = self.batch.parse(bytes, limits, if is_large { 1 } else { max })?;
        preparer.prepare(&self.batch, bytes, &mut self.preparation);
        self.parsed = progress.consumed;
        Ok(progress)
    }

    /// Removes the parsed commands after they have been executed.
    pub(crate) fn drop_parsed(&mut self) {
        self.start += self.parsed;
        self.parsed = 0;
        self.batch.clear();
    }

    /// Forgets that the commands are parsed, so that another thread can begin with them.
    pub(crate) fn unparse(&mut self) {
        self.parsed = 0;
        self.batch.reset();
    }

    /// Frees the executed commands of a batch that is halted before the command `from`, and returns the new index of that.
    /// The last one stays, since the node takes index 0 for a new batch.
    pub(crate) fn drop_executed(&mut self, preparer: &Preparer, from: usize) -> usize {
        let freed = if from > 1 { self.batch.byte_range(from - 1).start } else { 0 };
        if freed < MIN_FREED {
            return from;
        }
        self.batch.drop_before(from - 1);
        self.start += freed;
        self.parsed -= freed;
        preparer.prepare(&self.batch, &self.bytes[self.start..], &mut self.preparation);
        1
    }

    /// Resets the buffer for another connection.
    pub(crate) fn clear(&mut self) {
        (self.start, self.parsed) = (0, 0);
        self.bytes.clear();
        self.batch.clear();
        if self.batch.is_mid_command() {
            self.batch.reset();
        }
    }

    /// Whether it has not grown.
    pub(crate) fn is_small(&self) -> bool {
        self.bytes.capacity().max(self.batch.memory()) <= INITIAL_CAPACITY
    }

    /// Whether it is small enough for the pool.
    pub(crate) fn is_poolable(&self) -> bool {
        (INITIAL_CAPACITY..=MAX_POOLED).contains(&self.capacity()) && self.batch.memory() <= MAX_POOLED
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::LazyLock;
    use tanist_node::{Identity, Node, Seeds};
    use tanist_types::{Mono, NodeId, Now, Rng, RunId};

    static PREPARER: LazyLock<Preparer> = LazyLock::new(|| {
        let mut rng = Rng::from_seed(1);
        let identity =
            Identity { run_id: RunId::random(&mut rng), node_id: NodeId::random(&mut rng), pid: 1 };
        let (seeds, now) = (Seeds { hash: [1, 2], secret: 4, rng: 3 }, Now { mono: Mono::ZERO, wall_us: 0 });
        Node::new(tanist_config::ServerConfig::default(), identity, seeds, now).preparer()
    });

    fn parse(buffer: &mut Buffer) -> Progress {
        buffer.parse(&PREPARER, &Limits::default(), 64).unwrap()
    }

    fn feed(buffer: &mut Buffer, bytes: &[u8]) {
        let mut rest = bytes;
        while !rest.is_empty() {
            let mut space = buffer.read_space(usize::MAX);
            let n = space.remaining_mut().min(rest.len());
            space.put_slice(&rest[..n]);
            rest = &rest[n..];
        }
    }

    #[test]
    fn commands_split_across_reads_are_parsed() {
        let mut buffer = Buffer::new();
        let command = [b"*2\r\n$4\r\nECHO\r\n$1000\r\n".as_slice(), &[b'x'; 1000], b"\r\n"].concat();
        let (mut fed, mut seen) = (0, 0);
        for piece in command.repeat(500).chunks(777) {
            feed(&mut buffer, piece);
            fed += piece.len();
            let progress = parse(&mut buffer);
            for i in 0..buffer.batch.len() {
                assert_eq!(buffer.batch.args(i, buffer.waiting()).at(1), [b'x'; 1000]);
            }
            seen += progress.commands;
            buffer.drop_parsed();
        }
        assert_eq!((fed, seen), (command.len() * 500, 500));
        assert!(buffer.is_empty() && buffer.is_poolable());
    }

    #[test]
    fn halted_batch_keeps_only_the_commands_that_have_not_ended() {
        let mut buffer = Buffer::new();
        feed(&mut buffer, format!("SET k {}\r\n", "x".repeat(5000)).repeat(3).as_bytes());
        let rest = b"BLPOP jobs 0\r\nGET k\r\n\r\n*2\r\n$4\r\nECHO\r\n$2\r\na";
        feed(&mut buffer, rest);
        parse(&mut buffer);
        let from = buffer.drop_executed(&PREPARER, 4);
        assert_eq!((buffer.waiting(), buffer.batch.len() - from), (&rest[..], 1));
        assert_eq!(buffer.batch.args(from, buffer.waiting()).at(0), b"GET");
        buffer.drop_parsed();
        feed(&mut buffer, b"b\r\n");
        parse(&mut buffer);
        assert_eq!(buffer.batch.args(0, buffer.waiting()).at(1), b"ab");
    }

    proptest::proptest! {
        #[test]
        fn each_command_runs_once_wherever_its_batch_halts(
            commands in proptest::collection::vec((0..3, 1..3000usize, proptest::bool::ANY), 1..60),
            read_size in 100..50_000usize,
        ) {
            let texts = Vec::from_iter(commands.iter().enumerate().map(|(i, (_, len, _))| format!("{i:0len$}")));
            let encode = |((form, ..), text): ((i32, usize, bool), &String)| match form {
                0 => format!("ECHO {text}\n\r\n"),
                1 => format!("ECHO \"{text}\"\r\n"),
                _ => format!("*2\r\n$4\r\nECHO\r\n${}\r\n{text}\r\n", text.len()),
            };
            let input: String = commands.iter().copied().zip(&texts).map(encode).collect();
            let (mut buffer, mut ran) = (Buffer::new(), 0);
            for piece in input.as_bytes().chunks(read_size) {
                feed(&mut buffer, piece);
                parse(&mut buffer);
                let mut next = 0;
                while next < buffer.batch.len() {
                    assert_eq!(buffer.batch.args(next, buffer.waiting()).at(1), texts[ran].as_bytes());
                    let (.., halts) = commands[ran];
                    next = if halts { buffer.drop_executed(&PREPARER, next + 1) } else { next + 1 };
                    ran += 1;
                }
                buffer.drop_parsed();
            }
            assert_eq!((ran, buffer.len()), (commands.len(), 0));
        }
    }

    #[test]
    fn buffer_grows_with_received_bytes_only() {
        let mut buffer = Buffer::new();
        feed(&mut buffer, b"*2\r\n$3\r\nGET\r\n$100000000\r\n");
        parse(&mut buffer);
        buffer.read_space(usize::MAX);
        assert!(buffer.capacity() < 1 << 20, "an announced length alone allocates nothing");
        feed(&mut buffer, &vec![b'x'; 10_000_000]);
        parse(&mut buffer);
        assert!(!buffer.is_poolable());
        assert_eq!(buffer.len(), 10_000_025);
    }

    #[test]
    fn buffer_grows_to_the_announced_length() {
        let mut buffer = Buffer::new();
        let mut client = b"*2\r\n$3\r\nGET\r\n$300000\r\n".to_vec();
        let head = client.len();
        client.resize(head + 300_000, b'x');
        for piece in client.chunks(10_000) {
            feed(&mut buffer, piece);
            assert_eq!(parse(&mut buffer).commands, 0);
            buffer.drop_parsed();
            assert_eq!(buffer.awaits_large_arg(), buffer.len() + MIN_READ_SPACE < head + 300_002);
        }
        assert_eq!((buffer.len(), buffer.unread()), (head + 300_000, 300_000));
        assert_eq!(buffer.capacity(), head + 300_002 + OPTIONS);
        feed(&mut buffer, b"\r\nPING\r\n");
        for _ in 0..2 {
            assert_eq!(parse(&mut buffer).commands, 1);
            buffer.drop_parsed();
        }
        assert!(buffer.is_empty() && buffer.unread() == 0 && !buffer.awaits_large_arg());
    }

    #[test]
    fn large_command_is_lent_with_its_own_allocation() {
        let mut buffer = Buffer::new();
        for len in [MIN_SHARED, 300_000, 5_000_000] {
            let head = format!("PING\r\n*3\r\n$3\r\nSET\r\n${len}\r\n");
            let input = [head.as_bytes(), &vec![b'x'; len], b"\r\n$2\r\nNX\r\n"].concat().repeat(2);
            let (mut rest, mut kept) = (&input[..], Vec::new());
            while !rest.is_empty() {
                let mut space = buffer.read_space(1 << 20);
                space.put_slice(rest.split_off(..space.remaining_mut().min(rest.len())).unwrap());
                parse(&mut buffer);
                buffer.lend(|Commands { batch, bytes, allocation, .. }| {
                    kept.extend(
                        allocation.map(|request| request.slice_ref(batch.args(0, bytes).at(1)).len()),
                    );
                    true
                });
            }
            assert!(kept == [len; 2] && buffer.is_empty() && buffer.is_poolable(), "{len}: {kept:?}");
        }
    }

    #[test]
    fn cleared_buffer_parses_for_a_new_connection() {
        let mut buffer = Buffer::new();
        feed(&mut buffer, b"*2\r\n$3\r\nGET\r\n");
        parse(&mut buffer);
        buffer.clear();
        feed(&mut buffer, b"PING\r\n");
        assert_eq!(parse(&mut buffer).commands, 1);
    }
}
