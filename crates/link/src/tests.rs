//! Runs both ends with tasks that are polled only after their wakeup, so a lost one stalls the test.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Wake, Waker};

use proptest::prelude::*;
use tokio::io::ReadBuf;

use super::*;
use crate::frame::{Frame, MAX_DATA};
use crate::window::{MAX_WINDOW, MIN_WINDOW};

struct Task(AtomicBool);

impl Wake for Task {
    fn wake(self: Arc<Self>) {
        self.0.store(true, Ordering::Relaxed);
    }
}

fn task() -> Arc<Task> {
    Arc::new(Task(true.into()))
}

fn noop() -> Context<'static> {
    Context::from_waker(Waker::noop())
}

/// Moves at most `limit` bytes from one end to the other. Returns the channels that have opened, and whether bytes are left.
fn pass(cx: &mut Context<'_>, from: &Link, to: &Link, limit: usize) -> (Vec<Channel>, bool) {
    let (mut opened, mut is_left) = (Vec::new(), false);
    let write = |_: &mut Context<'_>, bytes: &[u8]| {
        is_left = bytes.len() > limit;
        to.receive(&bytes[..limit.min(bytes.len())], &mut opened).map(|()| (limit.min(bytes.len()), false))
    };
    from.send(cx, write).unwrap();
    (opened.into_iter().map(|(channel, _)| channel).collect(), is_left)
}

fn connected(count: usize) -> ([Link; 2], Vec<Channel>, Vec<Channel>) {
    let (proxy, node) = (Link::new(Side::Proxy), Link::new(Side::Node));
    let near = Vec::from_iter((0..count).map(|_| proxy.open(Origin::Proxy).unwrap()));
    let far = pass(&mut noop(), &proxy, &node, usize::MAX).0;
    ([proxy, node], near, far)
}

fn write_all(channel: &mut Channel, cx: &Context<'_>, bytes: &[u8]) -> usize {
    let mut written = 0;
    while written < bytes.len()
        && let Poll::Ready(count) = channel.poll_write(cx, &bytes[written..])
    {
        written += count.unwrap();
    }
    written
}

/// Returns `None` if the read must wait.
fn read(channel: &mut Channel, cx: &Context<'_>, at_most: usize) -> Option<Vec<u8>> {
    let mut bytes = vec![0; at_most];
    let mut buffer = ReadBuf::new(&mut bytes);
    channel.poll_read(cx, &mut buffer).is_ready().then(|| buffer.filled().to_vec())
}

#[test]
fn frames_keep_their_released_bytes() {
    let mut out = Vec::new();
    for frame in
        [Frame::Open(Origin::Remote), Frame::Data(b"hi"), Frame::Credit(0x01_0203), Frame::End, Frame::Close]
    {
        frame.put(258, &mut out);
    }
    let expected = b"\x02\x01\0\0o\x01\0\0\x02\x01\0\0d\x02\0\0hi\x02\x01\0\0w\x03\x02\x01\x02\x01\0\0e\0\0\0\x02\x01\0\0c\0\0\0";
    assert_eq!(out, expected);
}

#[test]
fn channel_that_is_not_read_takes_one_window_and_delays_no_other() {
    let ([proxy, node], mut near, mut far) = connected(2);
    let mut written = 0;
    for _ in 0..10 {
        written += write_all(&mut near[0], &noop(), &vec![0; MAX_WINDOW]);
        write_all(&mut near[1], &noop(), b"PING");
        pass(&mut noop(), &proxy, &node, usize::MAX);
        pass(&mut noop(), &node, &proxy, usize::MAX);
        assert_eq!(read(&mut far[1], &noop(), 9).unwrap(), b"PING");
    }
    assert_eq!(written, MIN_WINDOW);
}

#[test]
fn small_write_overtakes_the_large_ones_that_wait() {
    let ([proxy, node], mut near, mut far) = connected(100);
    near[1..].iter_mut().for_each(|channel| _ = write_all(channel, &noop(), &[0; MIN_WINDOW]));
    assert_eq!(write_all(&mut near[0], &noop(), b"PING"), 4);
    pass(&mut noop(), &proxy, &node, 3 * MIN_WINDOW);
    assert_eq!(read(&mut far[0], &noop(), 9).unwrap(), b"PING");
}

#[test]
fn window_grows_for_a_fast_reader_and_shrinks_for_a_slow_one() {
    let ([proxy, node], mut near, mut far) = connected(1);
    let mut round_trip = |reads: usize| {
        let mut sent = 0;
        while let count @ 1.. = write_all(&mut near[0], &noop(), &[0; MAX_DATA]) {
            pass(&mut noop(), &proxy, &node, usize::MAX);
            sent += count;
        }
        read(&mut far[0], &noop(), reads);
        pass(&mut noop(), &node, &proxy, usize::MAX);
        sent
    };
    assert_eq!((0..10).map(|_| round_trip(MAX_WINDOW)).last(), Some(MAX_WINDOW));
    assert!((0..1000).map(|_| round_trip(MAX_DATA)).skip(900).all(|sent| sent <= MIN_WINDOW));
}

#[test]
fn last_channel_waits_for_its_output_and_ends_the_link() {
    let ([proxy, node], mut near, mut far) = connected(2);
    write_all(&mut far[0], &noop(), b"bye");
    assert!(far[0].poll_delivered(&noop()).is_ready());
    far.pop();
    assert!(far[0].poll_delivered(&noop()).is_pending());
    pass(&mut noop(), &node, &proxy, usize::MAX);
    assert!(far[0].poll_delivered(&noop()).is_ready() && !node.is_finished());
    far.clear();
    assert!(node.is_finished());
    proxy.end();
    assert_eq!([(); 2].map(|()| read(&mut near[0], &noop(), 9)), [Some(b"bye".to_vec()), Some(Vec::new())]);
    assert!(
        matches!(near[0].poll_write(&noop(), b"x"), Poll::Ready(Err(_)))
            && proxy.open(Origin::Proxy).is_none()
    );
}

#[test]
fn broken_rules_end_the_link() {
    let (open, data) = (Frame::Open(Origin::Proxy), Frame::Data(&[0; MIN_WINDOW]));
    for (side, frames) in [
        (Side::Node, &[open, data, Frame::Data(b"x")][..]),
        (Side::Node, &[open, Frame::End, data]),
        (Side::Node, &[open, open]),
        (Side::Proxy, &[open]),
    ] {
        let mut bytes = Vec::new();
        frames.iter().for_each(|frame| frame.put(1, &mut bytes));
        assert!(Link::new(side).receive(&bytes, &mut Vec::new()).is_err(), "{frames:?}");
    }
}

#[test]
fn node_stops_reading_a_proxy_that_does_not_read() {
    let (node, mut opened, mut open) = (Link::new(Side::Node), Vec::new(), Vec::new());
    Frame::Open(Origin::Proxy).put(1, &mut open);
    let refuse = |_: &u32| {
        node.receive(&open, &mut opened).unwrap();
        opened.clear();
        node.may_receive()
    };
    assert!((0..1_000_000).take_while(refuse).count() < 300_000);
}

/// One end of a channel, which sends its bytes and reads those of the other end.
struct End {
    channel: Channel,
    task: Arc<Task>,
    bytes: Vec<u8>,
    sent: usize,
    received: Vec<u8>,
    has_all: bool,
}

impl End {
    fn poll(&mut self, size: usize) {
        let waker = Waker::from(self.task.clone());
        let (cx, end) = (Context::from_waker(&waker), self.bytes.len().min(self.sent + size));
        self.sent += write_all(&mut self.channel, &cx, &self.bytes[self.sent..end]);
        let mut has_more = self.sent == end && end < self.bytes.len();
        if self.sent == self.bytes.len() {
            self.channel.shut_down();
        }
        if let Some(bytes) = read(&mut self.channel, &cx, size) {
            (self.has_all, has_more) = (bytes.is_empty(), has_more || !bytes.is_empty());
            self.received.extend(bytes);
        }
        if has_more {
            waker.wake_by_ref();
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn all_bytes_arrive_in_order_under_any_schedule(
        lengths in prop::collection::vec(prop_oneof![0..100usize, 0..5 * MIN_WINDOW], 2..24),
        sizes in prop::collection::vec(prop_oneof![1..20usize, 1..3 * MIN_WINDOW], 1..20),
        picks in prop::collection::vec(any::<usize>(), 1..50),
    ) {
        let count = lengths.len() / 2;
        let (links, near, far) = connected(count);
        let end = |(index, (channel, length)): (usize, (Channel, &usize))| {
            let bytes = Vec::from_iter((0..*length).map(|at| (at * 7 + at / 251 + index) as u8));
            End { channel, task: task(), bytes, sent: 0, received: Vec::new(), has_all: false }
        };
        let mut ends = Vec::from_iter(near.into_iter().chain(far).zip(&lengths).enumerate().map(end));
        let tasks = Vec::from_iter([task(), task()].into_iter().chain(ends.iter().map(|end| end.task.clone())));
        for (size, pick) in sizes.into_iter().chain([MIN_WINDOW]).cycle().zip(picks.into_iter().cycle()) {
            let woken = Vec::from_iter((0..tasks.len()).filter(|at| tasks[*at].0.load(Ordering::Relaxed)));
            let Some(&at) = woken.get(pick % woken.len().max(1)) else { break };
            tasks[at].0.store(false, Ordering::Relaxed);
            let waker = Waker::from(tasks[at].clone());
            match at {
                0 | 1 if pass(&mut Context::from_waker(&waker), &links[at], &links[1 - at], size).1 => waker.wake(),
                0 | 1 => {}
                _ => ends[at - 2].poll(size),
            }
        }
        for (at, end) in ends.iter().enumerate() {
            prop_assert!(end.has_all && end.received == ends[(at + count) % (2 * count)].bytes, "end {at}");
        }
    }
}
