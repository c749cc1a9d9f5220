//! The bytes of a client, of its lanes and of the nodes' reports in the proxy of a cluster. `|` separates the steps, and the first byte
//! of each is its kind.
#![cfg_attr(not(test), no_main)]

use libfuzzer_sys::fuzz_target;
use std::time::Duration;
use tanist_protocol::Address;
use tanist_protocol::map::Report;
use tanist_protocol::session::{Checkpoint, Frame, Progress};
use tanist_proxy_core::cluster::{Client, LaneId, Survey};
use tanist_proxy_core::{End, Interruption, Suspects};
use tanist_types::{Id, LogPos, Mono};

fuzz_target!(|data: &[u8]| {
    let address = Address { host: "a".to_owned(), port: 1 };
    let (mut survey, mut now) = (Survey::new(vec![address.clone()]), Mono::ZERO);
    let mut client = Client::new(Id::from_bytes([1; 20]), address.clone(), tanist_node::find_command, now);
    for (kind, bytes) in data.split(|byte| *byte == b'|').filter_map(<[u8]>::split_first) {
        let mut result = Ok(());
        match kind {
            b'C' => client.client_sent(bytes),
            b'E' => result = client.client_ended(now),
            b'T' => now = now + Duration::from_secs(bytes.len() as u64),
            b'M' => _ = Report::parse(bytes).map(|report| survey.report(&address, report, now)),
            b'D' => result = client.drain(now),
            _ => {
                let lanes = Vec::from_iter(client.lanes().map(|lane| lane.id));
                let Some((index, bytes)) = bytes.split_first().filter(|_| !lanes.is_empty()) else {
                    continue;
                };
                result = play_node(
                    &mut client,
                    lanes[usize::from(*index) % lanes.len()],
                    (*kind, bytes),
                    &survey,
                    now,
                );
            }
        }
        if result.and_then(|()| client.advance(survey.map(), now)).is_err() {
            return;
        }
        client.wrote_to_client(client.for_client().len());
    }
});

/// Passes a lane a unit with these bytes, or the bytes alone.
fn play_node(
    client: &mut Client,
    id: LaneId,
    (kind, bytes): (u8, &[u8]),
    survey: &Survey,
    now: Mono,
) -> Result<(), End> {
    let end = |progress| Frame::Checkpoint(Checkpoint { progress, modes: kind, position: LogPos::ZERO });
    let Some(lane) = client.lane(id) else { return Ok(()) };
    let frames = match kind {
        b'A' => {
            lane.session.connected(now);
            vec![Frame::Attached {
                history: Id::from_bytes([2; 20]),
                end: LogPos::ZERO,
                client: tanist_protocol::session::ClientId(1),
            }]
        }
        b'r' | b'R' => vec![Frame::Data(bytes), end(Progress::Answered)],
        b'p' => vec![Frame::Data(bytes), end(Progress::None)],
        b'b' => vec![Frame::Bounced(bytes), end(Progress::Answered)],
        b's' => vec![Frame::Slots(bytes)],
        b'i' => vec![Frame::Idle(bytes.len() as u32), end(Progress::None)],
        b'L' => return client.disconnected(id, Interruption::Lost, survey.map(), now),
        _ => Vec::new(),
    };
    let mut input = if frames.is_empty() { bytes.to_vec() } else { Vec::new() };
    frames.iter().for_each(|frame| frame.put(&mut input));
    lane.session
        .node_sent(&input, &Suspects::default(), now)
        .or_else(|why| client.disconnected(id, why, survey.map(), now))
}
