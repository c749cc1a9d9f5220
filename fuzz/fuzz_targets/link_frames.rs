//! The frames that a node receives on a shared link. `|` separates its reads. Every second channel is echoed, and the others stall.
#![cfg_attr(not(test), no_main)]

use libfuzzer_sys::fuzz_target;
use std::task::{Context, Poll, Waker};
use tanist_link::{Link, Side, Transport};

fuzz_target!(|data: &[u8]| {
    let (node, mut cx, mut buffer) = (Link::new(Side::Node), Context::from_waker(Waker::noop()), [0; 64]);
    let (mut opened, mut channels, mut sent) = (Vec::new(), Vec::new(), 0);
    for bytes in data.split(|byte| *byte == b'|') {
        if node.receive(bytes, &mut opened).is_err() {
            return;
        }
        channels.extend(opened.drain(..).map(|(channel, _)| Transport::Channel(channel)));
        let mut index = 0;
        channels.retain_mut(|channel| {
            index += 1;
            match (index % 2 == 1).then(|| channel.poll_read(&mut cx, &mut buffer)) {
                Some(Poll::Ready(Ok(0) | Err(_))) => false,
                Some(Poll::Ready(Ok(count))) => {
                    !matches!(channel.poll_write(&mut cx, &buffer[..count]), Poll::Ready(Err(_)))
                }
                Some(Poll::Pending) | None => true,
            }
        });
        let write = |_: &mut Context<'_>, bytes: &[u8]| {
            sent += bytes.len();
            Ok::<_, ()>((bytes.len(), false))
        };
        node.send(&mut cx, write).unwrap();
        assert!(sent <= 9 * data.len(), "a length alone must not cause output");
    }
});
