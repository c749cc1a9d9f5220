//! Replication between nodes that are connected in memory: bytes arrive in random pieces.

use super::*;

/// Maximum number of bytes delivered at a time.
const PIECE: u64 = 700;

/// A node and the state that its shell would hold.
pub(super) struct Member {
    pub(super) world: World,
    /// Bytes sent to sessions outside of their batches.
    pub(super) replies: BTreeMap<SessionId, Vec<u8>>,
    /// Connection to a primary: number of the attempt, and port.
    up: Option<(u64, u16)>,
    pub(super) states: Vec<Vec<u8>>,
    /// Writes fail.
    pub(super) broken_disk: bool,
    /// Temporary files.
    pub(super) spills: BTreeMap<u64, Vec<u8>>,
    /// Results of reads and writes are delayed until [`Member::release_disk`].
    pub(super) slow_disk: bool,
    /// The state file is written, but the result is delayed until [`Member::release_disk`].
    pub(super) slow_state: bool,
    delayed: Vec<Input>,
    /// The sessions whose output leaves only when a test reports that.
    pub(super) thin_links: Vec<SessionId>,
    /// Reading from the primary is paused.
    pub(super) held: bool,
    /// The snapshot file, and the one being written.
    pub(super) dump: Option<Vec<u8>>,
    dump_in_progress: Vec<u8>,
    /// The files that are set aside, and the one being written with its number.
    pub(super) set_aside: Vec<(crate::NewSetAside, Vec<u8>)>,
    set_aside_in_progress: (u64, Vec<u8>),
    pub(super) kept_files: Vec<crate::DataFiles>,
    pub(super) set_aside_error: Option<crate::SetAsideError>,
    /// Their results are delayed until [`Member::release_disk`].
    pub(super) slow_set_aside: bool,
    /// The process is not running: connections are refused.
    pub(super) down: bool,
    /// The process is frozen: it does nothing, and bytes sent to it wait.
    pub(super) frozen: bool,
    /// The node has requested the end of its process.
    pub(super) has_exited: bool,
}

/// Connection from the replica `from` to session `session` of the primary `to`.
pub(super) struct Wire {
    from: usize,
    to: usize,
    attempt: u64,
    session: SessionId,
    /// Bytes in transit to the primary and to the replica, and the incomplete command at the primary.
    pub(super) up: Vec<u8>,
    pub(super) down: Vec<u8>,
    read: Vec<u8>,
    batch: Batch,
}

pub(super) struct Group {
    pub(super) members: Vec<Member>,
    pub(super) wires: Vec<Wire>,
    /// Replies of each sentinel to a restarted node, by port.
    pub(super) sentinels: BTreeMap<u16, &'static str>,
    rng: Rng,
}

impl Wire {
    /// Returns whether the connection starts or ends at this node.
    pub(super) fn touches(&self, i: usize) -> bool {
        self.from == i || self.to == i
    }
}

impl Member {
    /// Delivers the result of an operation on a temporary file, unless the disk is slow.
    fn spilled(&mut self, file: u64, result: Result<Option<Vec<u8>>, String>) {
        self.delayed.push(Input::Spilled { file, result });
        if !self.slow_disk {
            self.release_disk();
        }
    }

    fn append_set_aside(&mut self, number: u64, bytes: Vec<u8>, file: Option<crate::NewSetAside>) {
        if self.set_aside_in_progress.0 != number {
            self.set_aside_in_progress = (number, Vec::new());
        }
        self.set_aside_in_progress.1.extend(bytes);
        let result = self.set_aside_error.clone().map_or(Ok(file.as_ref().map(|_| "file".into())), Err);
        if let Some(file) = file.filter(|_| result.is_ok()) {
            self.set_aside.push((file, std::mem::take(&mut self.set_aside_in_progress).1));
        }
        let written = Input::SetAsideWritten { number, result };
        if self.slow_set_aside { self.delayed.push(written) } else { self.world.step(written) }
    }

    /// Delivers the delayed results.
    pub(super) fn release_disk(&mut self) {
        for input in std::mem::take(&mut self.delayed) {
            self.world.step(input);
        }
    }
}

impl Group {
    pub(super) fn new(n: usize) -> Group {
        let member = |i: usize| {
            let durable = crate::PersistentState::fresh(&mut Rng::from_seed(100 + i as u64));
            let world = Group::world(i, 1, durable);
            let replies = BTreeMap::new();
            Member {
                world,
                replies,
                up: None,
                states: Vec::new(),
                broken_disk: false,
                spills: BTreeMap::new(),
                slow_disk: false,
                slow_state: false,
                delayed: Vec::new(),
                thin_links: Vec::new(),
                held: false,
                dump: None,
                dump_in_progress: Vec::new(),
                set_aside: Vec::new(),
                set_aside_in_progress: (0, Vec::new()),
                kept_files: Vec::new(),
                set_aside_error: None,
                slow_set_aside: false,
                down: false,
                frozen: false,
                has_exited: false,
            }
        };
        let (members, sentinels) = ((0..n).map(member).collect(), BTreeMap::new());
        Group { members, wires: Vec::new(), sentinels, rng: Rng::from_seed(5) }
    }

    /// Returns a primary with `n - 1` replicas.
    pub(super) fn replicated(n: usize) -> Group {
        let mut c = Group::new(n);
        (1..n).for_each(|i| c.follow(i, 0));
        c
    }

    /// Advances the clocks `count` times by `millis`.
    pub(super) fn advance_times(&mut self, count: u32, millis: u64) {
        (0..count).for_each(|_| self.advance_ms(millis));
    }

    /// Returns node `i` with this state file, in its `boot`-th process.
    pub(super) fn world(i: usize, boot: u64, durable: crate::PersistentState) -> World {
        let mut config =
            ServerConfig { port: 7000 + i as u16, repl_diskless_sync_delay: 0, ..ServerConfig::of_redis() };
        (config.replicate_users, config.replicate_settings) = (true, true);
        let mut world = World::with(config);
        world.node.rng = Rng::from_seed(200 * boot + i as u64);
        world.node.identity.run_id = tanist_types::RunId::random(&mut Rng::from_seed(boot * 100 + i as u64));
        world.node.restore_state(durable);
        world
    }

    /// Sends a command on a new connection of node `i`. Returns its reply once all nodes are idle.
    pub(super) fn run(&mut self, i: usize, line: &str) -> String {
        let id = self.members[i].world.connect();
        let replies = self.members[i].world.replies(id, line);
        self.run_until_idle();
        match replies.as_slice() {
            [reply] => show(reply),
            _ => {
                let bytes = self.members[i].replies.remove(&id).unwrap_or_default();
                decode(&bytes).first().map_or("(none)".into(), show)
            }
        }
    }

    /// Handles outputs and delivers bytes until all nodes are idle.
    pub(super) fn run_until_idle(&mut self) {
        for _ in 0..10_000 {
            let mut busy = false;
            for i in 0..self.members.len() {
                if self.members[i].frozen {
                    continue;
                }
                busy |= self.handle_outputs(i);
                let member = &mut self.members[i].world;
                if member.node.next_deadline() <= member.now.mono {
                    member.step(Input::Tick);
                    busy = true;
                }
            }
            for w in 0..self.wires.len() {
                busy |= self.deliver(w);
            }
            if !busy {
                return;
            }
        }
        panic!("the group never becomes idle");
    }

    /// Advances the clocks of all nodes.
    pub(super) fn advance_ms(&mut self, millis: u64) {
        const STEP_MS: u64 = 999;
        for member in &mut self.members {
            if member.frozen {
                member.world.now.mono = member.world.now.mono + Duration::from_millis(millis);
            } else {
                // A node that has not run for a second would excuse the silence of the others.
                (0..millis / STEP_MS).for_each(|_| member.world.advance_ms(STEP_MS));
                member.world.advance_ms(millis % STEP_MS);
            }
        }
        self.run_until_idle();
    }

    pub(super) fn handle_outputs(&mut self, i: usize) -> bool {
        let outputs: Vec<Output> = self.members[i].world.outs.drain().collect();
        let busy = !outputs.is_empty();
        for output in outputs {
            match output {
                Output::Send { session, bytes } => {
                    match self.wires.iter_mut().find(|w| w.to == i && w.session == session) {
                        Some(wire) => wire.down.extend_from_slice(&bytes),
                        None => self.members[i].replies.entry(session).or_default().extend(bytes),
                    }
                }
                Output::Close { session, .. } => {
                    let member = &mut self.members[i].world;
                    member.step(Input::Closed(session));
                    if let Some(w) = self.wires.iter().position(|w| w.to == i && w.session == session) {
                        self.cut(w);
                    }
                }
                Output::PrimaryConnect { attempt, port, .. } => self.connect(i, attempt, port),
                Output::PrimarySend { attempt, bytes } => {
                    if let Some(wire) = self.wires.iter_mut().find(|w| w.from == i && w.attempt == attempt) {
                        wire.up.extend_from_slice(&bytes);
                    }
                }
                Output::PrimaryClose { attempt } => {
                    if let Some(w) = self.wires.iter().position(|w| w.from == i && w.attempt == attempt) {
                        let wire = self.wires.remove(w);
                        self.members[wire.to].world.step(Input::Closed(wire.session));
                    }
                }
                Output::Persist { id, bytes } => {
                    let member = &mut self.members[i];
                    let result = if member.broken_disk { Err("no space".into()) } else { Ok(()) };
                    if result.is_ok() {
                        member.states.push(bytes);
                    }
                    let (written, world) = (Input::Persisted { id, result }, &mut member.world);
                    if member.slow_state {
                        member.delayed.push(written);
                    } else {
                        world.step(written);
                    }
                }
                Output::NotifyDrained(session) if !self.members[i].thin_links.contains(&session) => {
                    self.members[i].world.step(Input::Drained(session));
                }
                Output::Exit(_) => self.members[i].has_exited = true,
                Output::PrimaryHold { hold, .. } => self.members[i].held = hold,
                Output::Exchange { number, port, bytes, .. } => self.exchange(i, number, port, &bytes),
                Output::SaveBegin { .. } => self.members[i].dump_in_progress.clear(),
                Output::SaveBytes { .. } if self.members[i].broken_disk => {
                    self.members[i].world.step(Input::SaveWritten(Err("no space".into())));
                }
                Output::SaveBytes { bytes, last } => {
                    let member = &mut self.members[i];
                    member.dump_in_progress.extend(bytes);
                    if last {
                        member.dump = Some(std::mem::take(&mut member.dump_in_progress));
                    }
                    member.world.step(Input::SaveWritten(Ok(())));
                }
                Output::SpillWrite { file, bytes } => {
                    let member = &mut self.members[i];
                    let result = if member.broken_disk { Err("no space".into()) } else { Ok(None) };
                    member.spills.entry(file).or_default().extend(bytes);
                    member.spilled(file, result);
                }
                Output::SpillRead { file, at, len } => {
                    let member = &mut self.members[i];
                    let bytes = member.spills[&file][at as usize..at as usize + len].to_vec();
                    member.spilled(file, Ok(Some(bytes)));
                }
                Output::SetAside(crate::SetAsideTask::Append { number, bytes, file }) => {
                    self.members[i].append_set_aside(number, bytes, file.map(|file| *file));
                }
                Output::SetAside(crate::SetAsideTask::KeepFiles { files, .. }) => {
                    self.members[i].kept_files.push(files);
                }
                Output::SpillEnd { file } => {
                    self.members[i].spills.remove(&file);
                }
                _ => {}
            }
        }
        busy
    }

    /// Runs a short exchange at once.
    fn exchange(&mut self, from: usize, number: u64, port: u16, bytes: &[u8]) {
        let target = self.members.get_mut(usize::from(port - 7000)).filter(|m| !m.down);
        let replies = match (self.sentinels.get(&port), target) {
            (Some(replies), _) => Some(replies.as_bytes().to_vec()),
            (None, Some(target)) if target.frozen => return,
            (None, Some(target)) => {
                let session = target.world.connect();
                Some(target.world.raw(session, bytes).0)
            }
            (None, None) => None,
        };
        let input = match replies {
            Some(bytes) => Input::Exchanged { number, bytes },
            None => Input::ExchangeRefused { number },
        };
        self.members[from].world.step(input);
    }

    fn connect(&mut self, from: usize, attempt: u64, port: u16) {
        self.members[from].held = false;
        self.members[from].up = Some((attempt, port));
        let Some(to) = port.checked_sub(7000).map(usize::from).filter(|to| !self.members[*to].down) else {
            let closed = Input::PrimaryClosed { attempt, why: "refused".into() };
            return self.members[from].world.step(closed);
        };
        let peer = Peer { addr: format!("10.0.0.{from}:5000"), local: true, ..Peer::default() };
        let target = &mut self.members[to].world;
        let session = target.node.connect(target.now, peer).expect("an accepted connection");
        let wire = Wire {
            from,
            to,
            attempt,
            session,
            up: Vec::new(),
            down: Vec::new(),
            read: Vec::new(),
            batch: Batch::new(),
        };
        self.wires.push(wire);
        self.members[from].world.step(Input::PrimaryConnected {
            attempt,
            peer: Peer::default(),
            bound: None,
        });
    }

    /// Closes a connection for both sides.
    pub(super) fn cut(&mut self, w: usize) {
        let wire = self.wires.remove(w);
        let primary = &mut self.members[wire.to].world;
        primary.step(Input::Closed(wire.session));
        let replica = &mut self.members[wire.from].world;
        let closed = Input::PrimaryClosed { attempt: wire.attempt, why: "cut".into() };
        replica.step(closed);
    }

    pub(super) fn deliver(&mut self, w: usize) -> bool {
        let wire = &mut self.wires[w];
        let held = self.members[wire.from].held || self.members[wire.from].frozen;
        let frozen = self.members[wire.to].frozen;
        let busy = !(frozen || wire.up.is_empty()) || !(held || wire.down.is_empty());
        let n = if held { 0 } else { (1 + self.rng.below(PIECE) as usize).min(wire.down.len()) };
        let down: Vec<u8> = wire.down.drain(..n).collect();
        let n = if frozen { 0 } else { (1 + self.rng.below(PIECE) as usize).min(wire.up.len()) };
        wire.read.extend(wire.up.drain(..n));
        let (from, attempt) = (wire.from, wire.attempt);
        let primary = &mut self.members[wire.to].world;
        let progress = wire.batch.parse(&wire.read, &Limits::default(), 100).expect("commands");
        if progress.commands > 0 {
            let (mut out, watch) = (Vec::new(), TestStopwatch::new(Mono::ZERO, Default::default()));
            let (now, outs) = (primary.now, &mut primary.outs);
            primary.node.run(now, wire.session, &wire.batch, &wire.read, 0, &mut out, outs, &watch);
            wire.down.extend(out);
        }
        wire.read.drain(..progress.consumed);
        if !down.is_empty() {
            let replica = &mut self.members[from].world;
            replica.node.primary_bytes(replica.now, attempt, &down, &mut replica.outs);
        }
        busy
    }

    pub(super) fn follow(&mut self, replica: usize, primary: usize) {
        let port = 7000 + primary;
        assert_eq!(self.run(replica, &format!("REPLICAOF h {port}")), "OK");
        assert!(self.run(replica, "ROLE").contains(" connected "), "{}", self.run(replica, "ROLE"));
    }

    pub(super) fn field(&mut self, i: usize, name: &str) -> String {
        let status = self.run(i, "TANIST STATUS");
        let words: Vec<&str> = status.trim_matches(['[', ']']).split(' ').collect();
        // Values may be empty, so the name is searched, not its index.
        let at = words.iter().position(|w| *w == name).expect("a field of the status");
        words[at + 1].to_owned()
    }

    pub(super) fn fill(&mut self, i: usize, tag: &str, n: usize) {
        for k in 0..n {
            self.run(i, &format!("SET {tag}:{k} value-{k}"));
        }
    }

    pub(super) fn end(&self, i: usize) -> u64 {
        self.members[i].world.node.log.end().0
    }
}

#[test]
fn replica_gets_a_snapshot_and_then_the_log() {
    let mut c = Group::new(2);
    c.fill(0, "a", 100);
    c.follow(1, 0);
    assert_eq!(c.run(1, "GET a:99"), "value-99");
    c.fill(0, "b", 20);
    assert_eq!(c.run(1, "GET b:19"), "value-19");
    assert_eq!(c.run(1, "DBSIZE"), ":120");
    assert_eq!(c.end(0), c.end(1));
    assert!(c.run(1, "SET x y").starts_with("-READONLY"));
}

/// `proto-max-bulk-len` limits clients, not the primary.
#[test]
fn replica_accepts_values_above_proto_max_bulk_len() {
    let mut c = Group::new(2);
    let long = "x".repeat(200);
    c.run(0, &format!("SET snapshot {long}"));
    c.members[1].world.node.config.proto_max_bulk_len = 100;
    c.follow(1, 0);
    c.run(0, &format!("SET log {long}"));
    assert_eq!((c.run(1, "GET snapshot"), c.run(1, "GET log")), (long.clone(), long));
}

#[test]
fn pfcount_cache_is_replicated_and_not_written_locally() {
    let mut c = Group::replicated(2);
    c.run(0, "PFADD k a b");
    let outdated = c.run(0, "GET k");
    assert_eq!(c.run(1, "PFCOUNT k"), ":2");
    assert_eq!(c.run(1, "GET k"), outdated, "PFCOUNT on a replica does not write");
    assert_eq!(c.run(0, "PFCOUNT k"), ":2");
    assert_ne!(c.run(0, "GET k"), outdated);
    assert_eq!(c.run(1, "GET k"), c.run(0, "GET k"));
}

#[test]
fn time_without_a_link_counts_only_after_the_first_one() {
    let mut c = Group::replicated(2);
    let down = |c: &mut Group| {
        c.advance_times(2, 1_000);
        c.run(1, "INFO replication").contains("master_link_down_since_seconds:-1")
    };
    c.stop(0);
    assert!(!down(&mut c));
    c.stop(1);
    c.start(1, 2);
    assert!(down(&mut c));
}

#[test]
fn broken_link_resumes_with_partial_resync() {
    let mut c = Group::replicated(2);
    c.fill(0, "a", 10);
    let end = c.end(0);
    assert_eq!(c.run(1, "ROLE"), format!("[slave h :7000 connected :{end}]"));
    c.cut(0);
    assert_eq!(c.members[1].world.ask("ROLE"), "[slave h :7000 connecting :-1]");
    c.fill(0, "b", 10);
    c.advance_ms(2000);
    assert_eq!(c.run(1, "GET b:9"), "value-9");
    let stats = &c.members[0].world.node.stats;
    assert_eq!((stats.sync_full, stats.sync_partial_ok), (1, 1));
}

#[test]
fn log_is_frozen_during_the_final_save() {
    let mut c = Group::replicated(2);
    c.run(0, "SET a 1 PX 50");
    let end = c.end(0);
    let world = &mut c.members[0].world;
    let request = crate::ShutdownRequest { save: Some(true), ..Default::default() };
    world.node.shutdown(world.now, request, None, &mut world.outs);
    // While the save runs, a key expires and a ping is due.
    c.advance_ms(100);
    c.advance_ms(15_000);
    assert!(c.members[0].world.node.is_ending());
    assert_eq!((c.end(0), c.end(1)), (end, end));
}

/// Otherwise it would never have everything on its disk.
#[test]
fn stopping_replica_receives_no_more_data() {
    let mut c = Group::replicated(2);
    let end = c.end(1);
    let world = &mut c.members[1].world;
    let request = crate::ShutdownRequest { save: Some(true), ..Default::default() };
    world.node.shutdown(world.now, request, None, &mut world.outs);
    c.fill(0, "a", 10);
    c.advance_ms(2000);
    assert_eq!(c.end(1), end);
    assert_eq!(c.run(1, "SHUTDOWN ABORT"), "OK");
    c.advance_ms(2000);
    assert_eq!(c.end(1), c.end(0));
}

#[test]
fn paused_primary_with_due_ping_stays_idle() {
    let mut c = Group::replicated(2);
    c.run(0, "CLIENT PAUSE 60000 WRITE");
    c.advance_ms(15_000);
    assert!(c.members[0].world.node.next_deadline() > c.members[0].world.now.mono);
}

/// The primary cannot remove keys that it never had.
#[test]
fn writable_replica_expires_keys_of_its_own_clients() {
    let mut c = Group::replicated(2);
    c.run(0, "SET theirs 1 PX 50");
    c.run(0, "SET taken-over 1");
    c.run(1, "CONFIG SET replica-read-only no");
    c.run(1, "SET ours 1 PX 50");
    // It only reads the key of the primary.
    c.run(1, "BITOP NOT later theirs");
    c.run(1, "SET later 1 PX 500");
    c.run(1, "PEXPIRE taken-over 50");
    c.run(0, "PEXPIRE taken-over 60");
    // The replica receives no removals, so only keys written here can expire.
    c.members[1].held = true;
    c.advance_ms(200);
    let key_count = |c: &Group| c.members[1].world.node.data.db(tanist_types::DbIndex(0)).len();
    assert_eq!(key_count(&c), 3);
    c.advance_ms(500);
    assert_eq!(key_count(&c), 2);
    c.members[1].held = false;
    c.run_until_idle();
    assert_eq!(key_count(&c), 0);
}

#[test]
fn writable_replica_replaces_expired_keys_and_fields() {
    let mut c = Group::replicated(2);
    c.run(1, "CONFIG SET replica-read-only no");
    for line in [
        "SET count 5 PX 50",
        "SET text abc PX 50",
        "RPUSH list a b",
        "SADD set a",
        "ZADD zset 5 a",
        "HSET hash f 5",
        "HSET fields f 5 g 6",
    ] {
        c.run(0, line);
    }
    for key in ["list", "set", "zset", "hash"] {
        c.run(0, &format!("PEXPIRE {key} 50"));
    }
    c.run(0, "HPEXPIRE fields 50 FIELDS 1 f");
    // The replica does not receive the removals.
    c.members[1].held = true;
    c.advance_ms(100);
    for (line, reply) in [
        ("GET count", "(nil)"),
        ("INCR count", ":1"),
        ("INCR count", ":2"),
        ("TTL count", ":-1"),
        ("APPEND text x", ":1"),
        ("GETSET text y", "x"),
        ("LPUSHX list x", ":0"),
        ("LPUSH list x", ":1"),
        ("SADD set a", ":1"),
        ("ZINCRBY zset 1 a", "1"),
        ("HINCRBY hash f 1", ":1"),
        ("HINCRBY fields f 1", ":1"),
        ("HGET fields f", "1"),
    ] {
        assert_eq!(c.run(1, line), reply, "{line}");
    }
}

#[test]
fn client_list_and_kill_include_the_primary_link() {
    let mut c = Group::new(2);
    assert_eq!(c.run(0, "CLIENT LIST TYPE primary"), "");
    c.follow(1, 0);
    let line = c.run(1, "CLIENT LIST TYPE master");
    assert!(line.contains(" flags=M ") && line.contains(" user=(superuser) "), "{line}");
    let id = line[3..].split(' ').next().expect("an id").to_owned();
    assert_eq!(c.run(1, &format!("CLIENT LIST ID {id}")), line);
    assert_eq!(c.run(1, "CLIENT LIST TYPE normal FLAGS M"), "");
    assert!(!c.run(1, "CLIENT LIST USER default").contains("flags=M"));

    let attempt = c.wires[0].attempt;
    assert_eq!(c.run(1, "CLIENT KILL TYPE primary"), ":1");
    assert_ne!(c.wires[0].attempt, attempt, "a new connection");
    c.run(0, "SET a 1");
    assert_eq!(c.run(1, "GET a"), "1");
    assert_eq!(c.members[0].world.node.stats.sync_partial_ok, 1);
    assert_eq!(c.run(1, &format!("CLIENT KILL ID {id}")), ":0", "the new link has another id");
}

/// Runs a command in database 3. The log contains a `SELECT` only when the database changes.
pub(super) fn in_database_3(c: &mut Group, i: usize, line: &str) -> String {
    let world = &mut c.members[i].world;
    let id = world.connect();
    world.replies(id, "SELECT 3");
    let reply = world.replies(id, line).first().map_or("(none)".into(), show);
    c.run_until_idle();
    reply
}

#[test]
fn sub_replica_starts_in_the_selected_database() {
    let mut c = Group::new(3);
    c.follow(1, 0);
    in_database_3(&mut c, 0, "SET a 1");
    c.follow(2, 1);
    in_database_3(&mut c, 0, "SET b 1");
    assert_eq!(in_database_3(&mut c, 2, "GET b"), "1");
    // The replica that served the snapshot still knows the selected database after it reconnects.
    c.cut(0);
    c.advance_ms(2000);
    in_database_3(&mut c, 0, "SET c 1");
    assert_eq!([1, 2].map(|i| in_database_3(&mut c, i, "GET c")), ["1", "1"]);
}

#[test]
fn new_primary_logs_select_first() {
    let mut c = Group::new(3);
    c.follow(1, 0);
    in_database_3(&mut c, 0, "SET a 1");
    // No write follows this snapshot, so the old primary has not logged a `SELECT` since.
    c.follow(2, 0);
    assert_eq!(c.run(1, "REPLICAOF NO ONE"), "OK");
    c.follow(0, 1);
    in_database_3(&mut c, 1, "SET b 1");
    assert_eq!(in_database_3(&mut c, 0, "GET b"), "1");
    assert_eq!(c.members[1].world.node.stats.sync_partial_ok, 1);
}

#[test]
fn swapdb_load_serves_old_data_until_complete() {
    let mut c = Group::new(2);
    c.fill(0, "new", 200);
    c.run(1, "SET old 1");
    c.run(1, "CONFIG SET repl-diskless-load swapdb");
    let id = c.members[1].world.connect();
    c.members[1].world.replies(id, "REPLICAOF h 7000");
    let mut seen_during_sync = false;
    loop {
        for i in 0..2 {
            c.handle_outputs(i);
            c.members[i].world.step(Input::Tick);
        }
        if !c.wires.is_empty() {
            c.deliver(0);
        }
        let replica = &mut c.members[1].world;
        let reader = replica.connect();
        let (old, size) = (replica.run(reader, "GET old"), replica.run(reader, "DBSIZE"));
        assert!((old == "1" && size == ":1") || (old == "(nil)" && size == ":200"), "{old} {size}");
        seen_during_sync |= replica.node.repl.role.upstream().is_some_and(|up| up.sync().is_some());
        if size == ":200" {
            break;
        }
    }
    assert!(seen_during_sync);
}

/// R5: before the flush, the state file says that this node cannot vote.
#[test]
fn flush_before_load_revokes_the_vote_first() {
    let mut c = Group::new(2);
    c.fill(0, "new", 200);
    c.run(1, "SET old 1");
    c.run(1, "CONFIG SET repl-diskless-load flush-before-load");
    let id = c.members[1].world.connect();
    c.members[1].world.replies(id, "REPLICAOF h 7000");
    let (mut served, mut flushed) = (false, false);
    for round in 0.. {
        assert!(round < 5000, "the snapshot is never loaded");
        for i in 0..2 {
            c.handle_outputs(i);
            c.members[i].world.step(Input::Tick);
        }
        if c.wires.is_empty() {
            c.advance_ms(1000);
            continue;
        }
        c.deliver(0);
        let replica = &mut c.members[1].world;
        let reader = replica.connect();
        match replica.run(reader, "GET old").as_str() {
            "1" => {
                assert!(!flushed, "the old data is back after the flush");
                served = true;
            }
            "(nil)" => break,
            reply => {
                assert_eq!(reply, "-LOADING Valkey is loading the dataset in memory");
                assert!(replica.run(reader, "INFO persistence").contains("\nloading:1\r"));
                assert_eq!(replica.node.log.end().0, 0, "the position in the old log is gone");
                let state = c.members[1].states.last().expect("a state file");
                assert!(crate::decode_state(state).expect("a state").vote.floor.is_some());
                flushed = true;
            }
        }
    }
    assert!(served && flushed);
    c.run_until_idle();
    assert_eq!(c.run(1, "DBSIZE"), ":200");
    assert_eq!(c.end(0), c.end(1));
}

#[test]
fn offset_advances_by_whole_transactions() {
    let mut c = Group::replicated(2);
    let before = c.end(1);
    let attempt = c.wires[0].attempt;
    let replica = &mut c.members[1].world;
    let mut feed = |bytes: &[u8]| {
        replica.node.primary_bytes(replica.now, attempt, bytes, &mut replica.outs);
        (replica.node.log.end().0, replica.ask("GET a"))
    };
    assert_eq!(feed(b"*1\r\n$5\r\nMULTI\r\n"), (before, "(nil)".into()));
    assert_eq!(feed(b"*3\r\n$3\r\nSET\r\n$1\r\na\r\n$1\r\n1\r\n"), (before, "(nil)".into()));
    let length = 15 + 27 + 14;
    assert_eq!(feed(b"*1\r\n$4\r\nEXEC\r\n"), (before + length, "1".into()));
}

/// Returns the commands of a log, some as no Tanist primary would write them.
fn sample_log() -> Vec<Vec<u8>> {
    let mut marker = Vec::new();
    let id = tanist_types::ReplId::random(&mut Rng::from_seed(9));
    tanist_replication::Marker { group: "g".into(), epoch: tanist_types::Epoch(3), id }.put(&mut marker);
    let parse = |line: &str| {
        let mut command = Vec::new();
        let words: Vec<&[u8]> = line.split(' ').map(str::as_bytes).collect();
        encode_command(&mut command, &words);
        command
    };
    let first = "SELECT 0|SET a 1|set b 2 PXAT 99999999999999|SET c 3 EX 100|INCR a|PING|LPUSH l x y|MULTI|SET a 5|\
        SELECT 3|LPUSH l z|EXEC|SET a 6|REPLCONF GETACK *|DEL b|MULTI|EXEC|multi|ping|incr a|exec|LLEN a";
    let last = "PEXPIRE a 5000|SELECT 2|HSET h f v|SADD s 1 2|replconf getack *|MULTI|PUBLISH x y|SELECT 3|DEL l|EXEC|SET z 1";
    let mut log: Vec<Vec<u8>> = first.split('|').map(parse).collect();
    log.push(marker);
    log.extend(last.split('|').map(parse));
    log
}

/// Returns the state of a replica that received a log in these pieces.
fn state_after(pieces: impl Iterator<Item = Vec<u8>>) -> Vec<String> {
    let mut c = Group::replicated(2);
    let (attempt, before) = (c.wires[0].attempt, c.end(1));
    let replica = &mut c.members[1].world;
    for piece in pieces {
        replica.node.primary_bytes(replica.now, attempt, &piece, &mut replica.outs);
    }
    let mut log = Vec::new();
    replica.node.log.backlog.read(tanist_types::LogPos(before), usize::MAX, &mut log);
    let mut state = vec![
        log.escape_ascii().to_string(),
        replica.node.log.lineage.to_string(),
        format!("{:?}", replica.node.log.selected),
        format!("{:?}", replica.node.stats.dirty_since_save),
    ];
    replica.node.config.enable_debug_command = tanist_config::choice::ProtectedAction::Yes;
    let reader = replica.connect();
    state.extend(
        ["INFO commandstats", "INFO errorstats", "DEBUG DIGEST"].map(|line| replica.run(reader, line)),
    );
    state
}

/// The replica appends several commands at once, but the pieces in which they arrive must not matter.
#[test]
fn replica_state_is_independent_of_packet_sizes() {
    let log = sample_log();
    let one_by_one = state_after(log.iter().cloned());
    let whole = log.concat();
    assert_eq!(one_by_one[0], whole.escape_ascii().to_string());
    assert_eq!(one_by_one[2], "Some(DbIndex(3))");
    assert_eq!(one_by_one[6].len(), 40, "{}", one_by_one[6]);
    assert!(
        one_by_one[4].contains("cmdstat_set:calls=6,") && one_by_one[4].contains("cmdstat_incr:calls=2,"),
        "{one_by_one:?}"
    );
    assert_eq!(state_after([whole.clone()].into_iter()), one_by_one);
    let mut rng = Rng::from_seed(17);
    for _ in 0..200 {
        let max = rng.below(200) + 1;
        let (mut pieces, mut rest) = (Vec::new(), whole.as_slice());
        while !rest.is_empty() {
            let (piece, later) = rest.split_at((rng.below(max) as usize + 1).min(rest.len()));
            pieces.push(piece.to_vec());
            rest = later;
        }
        assert_eq!(state_after(pieces.into_iter()), one_by_one);
    }
}

/// Commands before one that fails are applied and logged. If the piece contains a protocol error, none of it
/// is.
#[test]
fn failed_command_ends_the_log_and_the_link() {
    let set = |key: &str| format!("*3\r\n$3\r\nSET\r\n$1\r\n{key}\r\n$1\r\n1\r\n");
    let (unknown, multi) = ("*1\r\n$7\r\nNOTHING\r\n", "*1\r\n$5\r\nMULTI\r\n");
    for (log, applied) in [
        (set("a") + &set("b") + unknown + &set("c"), 2),
        (set("a") + multi + unknown + "*1\r\n$4\r\nEXEC\r\n" + &set("c"), 1),
        (set("a") + "*2\r\n$6\r\nSELECT\r\n$2\r\n16\r\n" + &set("b"), 1),
        (set("a") + "\r\n" + &set("b"), 0),
        (set("a") + "PING\r\n" + &set("b"), 0),
    ] {
        let mut c = Group::replicated(2);
        let (attempt, before) = (c.wires[0].attempt, c.end(1));
        let replica = &mut c.members[1].world;
        replica.node.primary_bytes(replica.now, attempt, log.as_bytes(), &mut replica.outs);
        assert_eq!(replica.node.log.end().0, before + (applied * set("a").len()) as u64, "{log:?}");
        let closed = |out: &Output| matches!(out, Output::PrimaryClose { attempt: of } if *of == attempt);
        assert!(replica.outs.drain().any(|out| closed(&out)), "{log:?}");
        assert_eq!(replica.ask("DBSIZE"), format!(":{applied}"), "{log:?}");
    }
}

/// R3: an unfinished transaction is discarded with its link.
#[test]
fn fence_discards_an_unfinished_transaction() {
    let mut c = Group::replicated(2);
    let (before, attempt) = (c.end(1), c.wires[0].attempt);
    let replica = &mut c.members[1].world;
    let bytes = b"*1\r\n$5\r\nMULTI\r\n*3\r\n$3\r\nSET\r\n$1\r\na\r\n$1\r\n1\r\n";
    replica.node.primary_bytes(replica.now, attempt, bytes, &mut replica.outs);
    c.run(1, &format!("TANIST FENCE g 3 {} 0", "1".repeat(40)));
    assert_eq!(c.end(1), before);
    let replica = &mut c.members[1].world;
    replica.node.primary_bytes(replica.now, attempt, b"*1\r\n$4\r\nEXEC\r\n", &mut replica.outs);
    assert_eq!((c.end(1), c.run(1, "GET a")), (before, "(nil)".into()));
    assert_eq!(c.field(1, "role"), "idle");
}

/// A client that reconnects may still take this node for the primary; it must not take its old data for the
/// current data.
#[test]
fn restarted_node_without_role_rejects_reads() {
    let mut c = Group::new(2);
    let restart = |c: &mut Group| {
        let fresh = crate::PersistentState::fresh(&mut Rng::from_seed(9));
        c.members[0].world.node.restore_state(crate::PersistentState {
            service: tanist_replication::Service::Replicas,
            ..fresh
        });
    };
    restart(&mut c);
    c.run(1, "SET a 1");
    assert_eq!(c.field(0, "role"), "idle");
    for command in ["GET a", "DBSIZE"] {
        assert!(c.run(0, command).contains("MASTERDOWN"), "{command}: {}", c.run(0, command));
    }
    assert!(c.run(0, "INFO replication").contains("role:slave"));
    c.follow(0, 1);
    assert_eq!(c.run(0, "GET a"), "1", "it serves reads as a replica");
    c.run(1, "SET a 2");
    c.cut(0);
    assert_eq!(c.run(0, "GET a"), "2", "it still does without its link");
    restart(&mut c);
    c.run(0, "REPLICAOF NO ONE");
    assert_eq!(c.run(0, "GET b"), "(nil)", "an operator makes it a primary with its own data");
}

/// Such a client cannot take over, so the node must not wait for it after a restart.
#[test]
fn functions_only_sync_is_not_a_replica() {
    let mut c = Group::new(2);
    let listener = c.members[0].world.connect();
    for line in ["REPLCONF capa eof", "REPLCONF rdb-filter-only functions", "SYNC"] {
        c.members[0].world.replies(listener, line);
        c.run_until_idle();
    }
    assert!(c.run(0, "INFO replication").contains("connected_slaves:1"));
    let snapshot = String::from_utf8_lossy(&c.members[0].replies[&listener]).into_owned();
    assert!(snapshot.contains("redis-ver") && !snapshot.contains("repl-id"), "no node may continue from it");
    let has_replicas =
        |c: &Group| c.members[0].states.iter().any(|s| s.windows(16).any(|w| w == b"had-replicas yes"));
    assert!(!has_replicas(&c));
    c.follow(1, 0);
    assert!(has_replicas(&c), "a replica may have more than this node after a restart");
}

#[test]
fn wait_counts_acknowledgements_of_own_writes() {
    let mut c = Group::replicated(3);
    let id = c.members[0].world.connect();
    c.members[0].world.replies(id, "SET a 1");
    assert!(c.members[0].world.replies(id, "WAIT 2 1000").is_empty(), "WAIT blocks");
    c.run_until_idle();
    let reply = c.members[0].replies.remove(&id).expect("a reply");
    assert_eq!(reply, b":2\r\n");
    c.members[0].world.replies(id, "SET a 2");
    assert!(c.members[0].world.replies(id, "WAIT 3 1000").is_empty());
    c.run_until_idle();
    assert!(!c.members[0].replies.contains_key(&id));
    c.advance_ms(1000);
    assert_eq!(c.members[0].replies.remove(&id).expect("a reply"), b":2\r\n");
}

pub(super) fn leader(digit: &str) -> String {
    digit.repeat(40)
}

pub(super) fn promote_line(c: &mut Group, i: usize, epoch: u64) -> String {
    let fields = ["node-id", "run-id", "last-epoch", "offset"].map(|f| c.field(i, f));
    format!("TANIST PROMOTE g {epoch} {} {}", leader("1"), fields.join(" "))
}

#[test]
fn failover_keeps_log_and_avoids_full_resync() {
    let mut c = Group::replicated(3);
    c.fill(0, "a", 10);
    for i in 0..3 {
        assert!(c.run(i, &format!("TANIST FENCE g 4 {} 0", leader("1"))).contains("promised-epoch 4"));
    }
    assert!(c.run(0, "SET lost 1").starts_with("-READONLY"));
    let promote = promote_line(&mut c, 1, 4);
    assert_eq!(c.run(1, &promote), "OK");
    c.run(1, "SET b 1");
    for i in [0, 2] {
        assert_eq!(c.run(i, "TANIST FOLLOW g 4 h 7001 -"), "OK");
        assert_eq!((c.run(i, "GET b"), c.field(i, "last-epoch")), ("1".into(), "4".into()));
    }
    assert_eq!(c.members[1].world.node.stats.sync_full, 0);
    let new_id = c.field(1, "replid");
    assert_eq!((c.field(0, "replid"), c.field(2, "replid")), (new_id.clone(), new_id));
}

/// R1: a replica that the leader did not reach stays connected when its primary is elected again. It accepts the new epoch
/// before it acknowledges anything of it; otherwise it would count in elections after a restart without that.
#[test]
fn replica_accepts_the_epoch_of_a_primary_that_is_elected_again() {
    let mut c = Group::replicated(2);
    c.run(0, &format!("TANIST FENCE g 4 {} 0", leader("1")));
    let promote = promote_line(&mut c, 0, 4);
    assert_eq!(c.run(0, &promote), "OK");
    c.advance_ms(2000);
    c.run(0, "SET a 1");
    assert_eq!((c.run(1, "GET a"), c.field(1, "last-epoch")), ("1".into(), "4".into()));
    let state = crate::decode_state(c.members[1].states.last().expect("a state")).expect("a good state");
    assert_eq!(state.vote.accepted, tanist_types::Epoch(4));
    assert_eq!(c.members[0].world.node.stats.sync_full, 1);
}

/// F2: a promise that is not durable is not confirmed.
#[test]
fn fence_fails_if_state_file_cannot_be_written() {
    let mut c = Group::new(1);
    assert_eq!(c.run(0, "TANIST POLICY g majority"), "OK");
    c.members[0].broken_disk = true;
    let reply = c.run(0, &format!("TANIST FENCE g 4 {} 0", leader("1")));
    assert!(reply.starts_with("-ERR the state file"), "{reply}");
    let other = c.run(0, &format!("TANIST FENCE g 4 {} 0", leader("2")));
    assert!(other.starts_with("-FENCED 4"), "the promise is in effect in memory: {other}");
    c.members[0].broken_disk = false;
    assert!(c.run(0, &format!("TANIST FENCE g 4 {} 0", leader("1"))).contains("promised-epoch 4"));
}

/// F5: it may have the only copy of the data.
#[test]
fn replica_with_a_failed_disk_is_elected_without_the_majority_policy() {
    let mut c = Group::replicated(2);
    c.run(0, "SET a 1");
    c.stop(0);
    c.members[1].broken_disk = true;
    let reply = c.run(1, &format!("TANIST FENCE g 4 {} 0", leader("1")));
    assert!(reply.contains("promised-epoch 4") && reply.contains("disk state-failed"), "{reply}");
    let promote = promote_line(&mut c, 1, 4);
    assert_eq!(c.run(1, &promote), "OK");
    c.start(0, 2);
    assert_eq!(c.run(0, "TANIST FOLLOW g 4 h 7001 -"), "OK");
    c.advance_ms(1_000);
    assert_eq!(c.run(0, "GET a"), "1");
}

/// When `TANIST FENCE` replies, the state file has the promise.
#[test]
fn fence_stores_the_promise_in_the_state_file() {
    let mut c = Group::new(1);
    c.run(0, &format!("TANIST FENCE g 4 {} 0", leader("1")));
    let state = crate::decode_state(c.members[0].states.last().expect("a state")).expect("a good state");
    assert_eq!(state.vote.promised.epoch, tanist_types::Epoch(4));
    assert_eq!(state.group.as_deref(), Some("g"));
}

/// After `TANIST PREPARE`, a switchover waits for no disk while writes are held.
#[test]
fn prepared_switchover_waits_for_no_disk() {
    let mut c = Group::replicated(2);
    c.run(0, "SET a 1");
    for (i, target) in [(0, ""), (1, " TARGET")] {
        let prepare = format!("TANIST PREPARE g 4 {} 9000{target}", leader("1"));
        c.members[i].slow_state = true;
        assert_eq!((c.run(i, &prepare), c.run(i, &prepare)), ("PENDING".into(), "PENDING".into()));
        c.members[i].slow_state = false;
        c.members[i].release_disk();
        assert_eq!(c.run(i, &prepare), "OK");
    }
    assert_eq!((c.field(0, "role"), c.field(1, "promised-epoch")), ("primary".into(), "0".into()));
    assert_eq!((c.run(0, "SET a 2"), c.run(1, "GET a")), ("OK".into(), "2".into()));
    for i in 0..2 {
        c.members[i].slow_state = true;
        assert!(c.run(i, &format!("TANIST FENCE g 4 {} 0", leader("1"))).contains("promised-epoch 4"));
    }
    assert!(c.run(0, "SET a 3").starts_with("-READONLY"));
    let promote = promote_line(&mut c, 1, 4);
    assert_eq!(c.run(1, &promote), "OK");
    assert_eq!(c.run(1, "SET a 3"), "OK");
}

#[test]
fn preparation_ends_by_timeout_or_resume() {
    for resume in [false, true] {
        let mut c = Group::replicated(2);
        let promised = |c: &Group| {
            let state = c.members[1].states.last().expect("a state");
            crate::decode_state(state).expect("a good state").vote.promised.epoch.0
        };
        c.run(1, &format!("TANIST PREPARE g 4 {} 500", leader("1")));
        assert_eq!(promised(&c), 4);
        if resume {
            drop(c.run(1, "TANIST RESUME g"))
        } else {
            c.advance_ms(600)
        }
        assert_eq!(promised(&c), 0);
        c.run(0, "SET a 1");
        assert_eq!(c.run(1, "GET a"), "1", "it still follows the primary");
    }
}

/// A primary that would restart without knowing of its replicas must not confirm writes, not even to one that
/// resynced partially.
#[test]
fn partial_resync_waits_until_state_file_has_replicas() {
    let mut c = Group::replicated(3);
    c.run(0, "SET a 1");
    c.run(1, "REPLICAOF NO ONE");
    c.run(1, "SET a 2");
    c.members[1].slow_state = true;
    c.follow(2, 1);
    assert_eq!(c.members[1].world.node.stats.sync_partial_ok, 1);
    assert_eq!(c.run(2, "GET a"), "1", "nothing is sent before the state file is written");
    c.members[1].slow_state = false;
    c.members[1].release_disk();
    c.run_until_idle();
    assert_eq!(c.run(2, "GET a"), "2");
}

#[test]
fn fence_closes_clients_but_not_sentinels() {
    let mut c = Group::new(1);
    let world = &mut c.members[0].world;
    let (client, sentinel) = (world.connect(), world.connect());
    world.replies(sentinel, "SUBSCRIBE __tanist__:state");
    world.outs.drain();
    world.replies(client, "PING");
    c.members[0].world.replies(sentinel, "PING");
    let fencer = c.members[0].world.connect();
    c.members[0].world.replies(fencer, &format!("TANIST FENCE g 4 {} 0", leader("1")));
    let outs: Vec<Output> = c.members[0].world.outs.drain().collect();
    let closed = |id| outs.iter().any(|o| matches!(o, Output::Close { session, .. } if *session == id));
    assert!(closed(client) && !closed(sentinel) && !closed(fencer));
    let reported = outs.iter().any(|o| {
        matches!(o, Output::Send { session, bytes } if *session == sentinel
            && String::from_utf8_lossy(bytes).contains("role=idle"))
    });
    assert!(reported, "{outs:?}");
}

#[test]
fn tanist_pause_holds_writes_until_target_caught_up() {
    let mut c = Group::replicated(2);
    let world = &mut c.members[0].world;
    let (sentinel, client) = (world.connect(), world.connect());
    world.replies(sentinel, "SUBSCRIBE __tanist__:state");
    c.run(0, "SET a 1");
    c.members[0].replies.remove(&sentinel);
    assert_eq!(c.run(0, "TANIST PAUSE g 5000 10.0.0.1 7001"), "OK");
    assert!(c.members[0].world.replies(client, "SET a 2").is_empty());
    c.run_until_idle();
    let events =
        String::from_utf8(c.members[0].replies.remove(&sentinel).unwrap_or_default()).unwrap_or_default();
    assert!(events.contains("event=caught-up"), "{events}");
    assert_eq!(c.run(1, "GET a"), "1");
    c.advance_ms(Duration::from_millis(5001).as_millis() as u64);
    let reader = c.members[0].world.connect();
    // The held command runs when its session resumes; the pause is over.
    assert_eq!(c.members[0].world.run(reader, "SET b 1"), "OK");
}

/// S-FO4: the sentinel takes the end of the log after the reply for all that the target needs.
#[test]
fn tanist_pause_replies_only_when_a_running_script_is_in_the_log() {
    let mut c = Group::replicated(2);
    let world = &mut c.members[0].world;
    let (client, other, sentinel) = (world.connect(), world.connect(), world.connect());
    let script = b"EVAL \"for i = 1, 5000 do redis.call('ping') end return redis.call('incr', 'n')\" 0\r\n";
    world.raw(client, script);
    assert!(world.node.scripting.is_suspended());
    assert!(world.replies(sentinel, "TANIST PAUSE g 5000 10.0.0.1 7001").is_empty());
    c.run_until_idle();
    let world = &mut c.members[0].world;
    assert_eq!(world.raw(other, script), (Vec::new(), Next::Wait));
    assert!(!world.node.scripting.is_suspended(), "a second script has overtaken the pause");
    assert_eq!(world.run(sentinel, "TANIST PAUSE g 5000 10.0.0.1 7001"), "OK");
    assert_eq!(c.run(1, "GET n"), "1");
}

#[test]
fn hello_reaches_only_the_subscribers_of_its_node() {
    let mut c = Group::replicated(2);
    let subscribers = [0, 1].map(|i| {
        let subscriber = c.members[i].world.connect();
        c.members[i].world.replies(subscriber, "SUBSCRIBE __sentinel__:hello");
        subscriber
    });
    let hello = format!("PUBLISH __sentinel__:hello 10.0.0.9,8000,{},4,g,10.0.0.1,7000,4", leader("1"));
    let end = c.field(0, "offset");
    assert_eq!(c.run(0, &hello), ":1");
    assert_eq!(c.field(0, "offset"), end);

    // Valkey and earlier releases log it.
    c.wires[0].down.extend(encode(&[&hello, "SET a 1"]));
    c.run_until_idle();
    assert_eq!(c.run(1, "GET a"), "1");
    assert_eq!(c.members[1].replies.get(&subscribers[1]), None);
    assert_eq!(c.members[1].world.node.repl.election.durable().contacts.peers.sentinels(), []);
    assert_eq!(c.run(1, &hello), ":1");
    assert!(c.members[1].replies.contains_key(&subscribers[1]));
}

/// Messages of sentinels are published while writes are held, and are not logged. A primary that steps down
/// ends the hold.
#[test]
fn held_writes_let_sentinels_publish_until_demotion() {
    let mut c = Group::replicated(2);
    let sentinel = c.members[0].world.connect();
    c.members[0].world.replies(sentinel, "SUBSCRIBE __sentinel__:hello");
    let client = c.members[0].world.connect();
    c.members[0].world.run(client, "SET a 1");
    assert_eq!(c.run(0, "TANIST PAUSE g 5000"), "OK");
    let end = c.field(0, "offset");
    let other = c.members[0].world.connect();
    c.members[0].world.run(other, "CLIENT SETNAME sentinel-x");
    assert_eq!(c.members[0].world.run(other, "PUBLISH __sentinel__:hello hi"), ":1");
    assert_eq!(c.field(0, "offset"), end);
    assert!(c.members[0].world.replies(client, "SET a 2").is_empty(), "held");
    c.run(0, &format!("TANIST FENCE g 9 {} 0", leader("1")));
    let late = c.members[0].world.connect();
    assert!(
        !c.members[0].world.replies(late, "PUBLISH x y").is_empty(),
        "writes are still held after the demotion"
    );
}

/// R1: a node that promised a later epoch does not follow an earlier primary.
#[test]
fn fenced_replica_does_not_follow_the_old_primary() {
    let mut c = Group::replicated(2);
    c.run(1, &format!("TANIST FENCE g 9 {} 0", leader("1")));
    c.run(0, "SET a 1");
    c.run(1, "REPLICAOF h 7000");
    c.advance_ms(3000);
    assert_eq!(c.run(1, "GET a"), "(nil)");
    assert_eq!(c.field(1, "link"), "down");
}

/// T1: a node that may have lost acknowledged writes is promoted only with `FORCE`. Others then follow it.
#[test]
fn node_without_vote_is_promoted_only_by_force() {
    let mut c = Group::new(2);
    let mut state = crate::PersistentState::fresh(&mut Rng::from_seed(9));
    state.vote.accepted = tanist_types::Epoch(3);
    c.members[0].world.node.restore_state(state);
    for i in 0..2 {
        c.run(i, &format!("TANIST FENCE g 4 {} 0", leader("1")));
    }
    let promote = promote_line(&mut c, 0, 4);
    assert!(c.run(0, &promote).starts_with("-NOTVOTING"), "{}", c.run(0, &promote));
    assert!(c.run(0, &format!("{promote} SOON")).starts_with("-ERR syntax error"));
    assert_eq!(c.run(0, &format!("{promote} FORCE")), "OK");
    assert_eq!((c.run(0, "SET a 1"), c.field(0, "voting")), ("OK".into(), "1".into()));
    assert_eq!(c.run(1, "TANIST FOLLOW g 4 h 7000 -"), "OK");
    assert_eq!((c.run(1, "GET a"), c.field(1, "last-epoch")), ("1".into(), "4".into()));
}

/// If several errors apply, the reply is the one that Valkey returns.
#[test]
fn invalid_replication_commands_return_valkey_errors() {
    let (mut w, c) = World::new().with_client();
    let none = "-ERR FAILOVER requires connected replicas.";
    for (command, reply) in [
        ("FAILOVER", none),
        ("FAILOVER FORCE", none),
        ("FAILOVER FORCE TO 10.0.0.1 6379", none),
        ("FAILOVER FORCE FORCE", "-ERR syntax error"),
        ("FAILOVER TO 10.0.0.1", "-ERR syntax error"),
        ("FAILOVER TIMEOUT 0", "-ERR FAILOVER timeout must be greater than 0"),
        ("FAILOVER ABORT", "-ERR No failover in progress."),
        ("REPLICAOF 10.0.0.1 x", "-ERR Invalid master port"),
        ("REPLICAOF 10.0.0.1 65536", "-ERR Invalid master port"),
        ("REPLCONF rdb-only 2", "-ERR value is out of range, value must between 0 and 1"),
        ("WAITAOF 2 0 0", "-ERR value is out of range, value must between 0 and 1"),
        ("WAITAOF 0 -1 0", "-ERR value is out of range, must be positive"),
        ("WAITAOF 1 0 0", "-ERR WAITAOF cannot be used when numlocal is set but appendonly is disabled."),
        ("WAITAOF 0 0 0", "[:0 :0]"),
        ("WAIT 1 9223372036854775807", "-ERR timeout is out of range"),
    ] {
        assert_eq!(w.run(c, command), reply, "{command}");
    }
}
