use super::*;

const CLIENT: ClientId = ClientId(7);
const ANSWERED: Frame<'_> =
    Frame::Checkpoint(Checkpoint { progress: Progress::Answered, modes: 0, position: LogPos::ZERO });
const IDLE: Frame<'_> =
    Frame::Checkpoint(Checkpoint { progress: Progress::None, modes: 0, position: LogPos::ZERO });

fn receive(
    session: &mut Session,
    frames: &[Frame<'_>],
    suspects: &Suspects,
    now: Mono,
) -> Result<(), Interruption> {
    let mut bytes = Vec::new();
    frames.iter().for_each(|frame| frame.put(&mut bytes));
    session.node_sent(&bytes, suspects, now)
}

fn attached(primary: u8) -> Frame<'static> {
    Frame::Attached { history: ReplId::from_bytes([primary; 20]), end: LogPos::ZERO, client: CLIENT }
}

fn attach(session: &mut Session, now: Mono) -> Result<(), Interruption> {
    session.connected(now);
    receive(session, &[attached(0)], &Suspects::default(), now)
}

/// Returns a session whose command is unanswered.
fn running() -> Session {
    let mut session = Session::new(Token::from_bytes([0; 20]), Mono::ZERO);
    attach(&mut session, Mono::ZERO).unwrap();
    session.client_sent(b"LPOP jobs\r\n", Mono::ZERO);
    session
}

/// Loses the connection, and receives these frames on the next one.
fn resume(session: &mut Session, frames: &[Frame<'_>], suspects: &Suspects) -> Result<(), End> {
    session.disconnected(Interruption::Lost, Mono::ZERO)?;
    session.connected(Mono::ZERO);
    receive(session, frames, suspects, Mono::ZERO).or_else(|why| session.disconnected(why, Mono::ZERO))
}

#[test]
fn reported_request_goes_to_no_other_primary() {
    let mut suspects = Suspects::default();
    suspects.node_sent(b":7\r\n", Mono::ZERO);
    assert_eq!(resume(&mut running(), &[attached(1)], &suspects), Err(End::FatalRequest));
    assert_eq!(resume(&mut running(), &[attached(0)], &suspects), Ok(()), "the primary has survived it");
    assert_eq!(resume(&mut running(), &[ANSWERED, attached(1)], &suspects), Ok(()), "it has a record");
}

#[test]
fn request_that_two_primaries_have_not_survived_goes_to_no_third() {
    for (second, third) in
        [(&[attached(1), IDLE][..], Err(End::FatalRequest)), (&[attached(1), IDLE, IDLE], Ok(()))]
    {
        let (mut session, suspects) = (running(), Suspects::default());
        resume(&mut session, second, &suspects).unwrap();
        assert_eq!(resume(&mut session, &[attached(2)], &suspects), third);
    }
}

#[test]
fn second_primary_that_has_only_lost_its_role_does_not_count() {
    let (mut session, suspects) = (running(), Suspects::default());
    resume(&mut session, &[attached(1), IDLE], &suspects).unwrap();
    resume(&mut session, &[Frame::Rejected(Rejection::Unavailable)], &suspects).unwrap();
    assert_eq!(resume(&mut session, &[attached(2)], &suspects), Ok(()));
}

#[test]
fn reply_is_abandoned_only_if_its_command_has_run_and_its_client_has_waited() {
    for (frames, count) in [(&[Frame::Data(b"job"), ANSWERED, attached(1)][..], 1), (&[attached(1)], 0)] {
        let mut session = running();
        session.client_ended(Mono::ZERO).unwrap();
        assert_eq!(resume(&mut session, frames, &Suspects::default()), Err(End::Finished));
        assert_eq!((session.abandoned_replies(), session.for_node()), (count, &[][..]));
    }
    for (left_at, count) in [(Mono::ZERO, 0), (Mono::ZERO + PATIENCE, 1)] {
        let mut session = running();
        session.client_ended(left_at).unwrap();
        receive(&mut session, &[ANSWERED], &Suspects::default(), left_at).unwrap();
        assert_eq!(session.abandoned_replies(), count);
    }
}

/// Returns a session with a large request and no primary.
fn held(was_attached: bool) -> Session {
    let mut session = Session::new(Token::from_bytes([0; 20]), Mono::ZERO);
    if was_attached {
        attach(&mut session, Mono::ZERO).unwrap();
        session.disconnected(Interruption::Lost, Mono::ZERO).unwrap();
    }
    session.client_sent(&b"*1\r\n$4\r\nPING\r\n".repeat(10_000), Mono::ZERO);
    session
}

#[test]
fn requests_of_a_client_that_may_have_left_never_reach_the_next_primary() {
    for was_attached in [false, true] {
        let (mut read, mut unread) = (held(was_attached), held(was_attached));
        assert_eq!(read.wants_requests(|| Mono::ZERO), was_attached);
        assert!(read.wants_requests(|| Mono::ZERO + PATIENCE));
        assert_eq!(read.client_ended(Mono::ZERO + PATIENCE), Err(End::Finished));
        unread.shed();
        assert!(!unread.wants_requests(|| Mono::ZERO + PATIENCE));
        assert!(attach(&mut unread, Mono::ZERO + PATIENCE).is_err());
    }
}

#[test]
fn half_closed_new_client_is_served_only_by_a_prompt_attachment() {
    for (delay, is_served) in [(PATIENCE / 2, true), (PATIENCE, false)] {
        let mut session = held(false);
        session.client_ended(Mono::ZERO).unwrap();
        assert_eq!(attach(&mut session, Mono::ZERO + delay).is_ok(), is_served);
        assert_eq!(session.for_node().ends_with(b"PING\r\n"), is_served);
    }
}

#[test]
fn memory_of_unanswered_commands_is_counted_and_freed() {
    let mut session = held(false);
    attach(&mut session, Mono::ZERO).unwrap();
    session.wrote_to_node(session.for_node().len());
    assert_eq!(session.buffered(), 10_000 * (14 + 8));
    session.shed();
    assert_eq!(session.buffered(), 8);
}

#[test]
fn prompt_reply_after_an_idle_time_is_not_abandoned() {
    let (mut session, later) = (running(), Mono::ZERO + 10 * PATIENCE);
    receive(&mut session, &[ANSWERED], &Suspects::default(), Mono::ZERO).unwrap();
    session.client_sent(b"UNSUBSCRIBE\r\n", later);
    session.client_ended(later).unwrap();
    receive(&mut session, &[ANSWERED], &Suspects::default(), later).unwrap();
    assert_eq!(session.abandoned_replies(), 0);
}

#[test]
fn write_is_released_only_while_its_client_reads_nothing() {
    let (mut session, now) = (running(), Mono::from_millis(1));
    receive(&mut session, &[Frame::Data(&[0; MAX_WAITING]), IDLE], &Suspects::default(), now).unwrap();
    assert!(session.wants_replies(true, || now) && !session.wants_replies(false, || now));
    let mut next = || session.confirmation_due().map(|due| session.take_confirmation(due).further);
    assert_eq!([next(), next(), next()], [Further::Soon, Further::Late, Further::Late].map(Some));
    session.wrote_to_client(1);
    assert_eq!(session.confirmation_due(), None);
}

#[test]
fn client_that_can_neither_send_nor_read_gets_all_memory_and_then_a_prompt_waiver() {
    let (mut session, now) = (running(), Mono::from_millis(1));
    session.client_sent(&b"PING\r\n".repeat(MAX_WAITING), now);
    receive(&mut session, &[Frame::Data(&vec![0; MAX_READ_AHEAD]), IDLE], &Suspects::default(), now).unwrap();
    assert!(session.wants_replies(true, || now) && !session.wants_replies(false, || now));
    assert_eq!(session.take_confirmation(now + Duration::from_millis(20)).further, Further::Late);
}

#[test]
fn awaited_confirmation_is_repeated_until_the_write_has_run() {
    let (mut session, now) = (running(), Mono::from_millis(1));
    receive(&mut session, &[Frame::Ask, IDLE], &Suspects::default(), now).unwrap();
    assert_eq!(session.confirmation_due(), Some(Mono::ZERO));
    session.take_confirmation(now);
    assert!(session.is_write_waiting() && session.confirmation_due() > Some(now));
    receive(&mut session, &[ANSWERED], &Suspects::default(), now).unwrap();
    assert_eq!((session.is_write_waiting(), session.confirmation_due()), (false, None));
}
