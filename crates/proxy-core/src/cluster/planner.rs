//! Turns each command of a client into a step, and the answers into its reply.
//!
//! A transaction is collected here and sent as a whole, because its shard is known only when a command has named a key.

use super::class::{Class, may_block, of_keys};
use super::lanes::LaneId;
use super::merge::{KeyOrder, Merge, split};
use super::request::{Part, Request, State, Target};
use super::scripts::{Script, Scripts};
use super::subscriptions::Change;
use super::values::{error, is_error};
use crate::session::End;
use tanist_commands::command::{Command, Family, Flags};
use tanist_commands::error::Error;
use tanist_protocol::Address;
use tanist_protocol::session::CHANNEL_SLOT;
use tanist_resp::{Args, Proto, Reply};
use tanist_types::HashSlot;

/// Returns the description of the command in a request, or the error with which a node would refuse it.
pub type FindCommand = fn(Args<'_, '_>) -> Result<&'static Command, Error>;

const CROSS_SLOT: &str = "CROSSSLOT Keys in request don't hash to the same slot";
const OK: &[u8] = b"+OK\r\n";
const MULTI: &[u8] = b"*1\r\n$5\r\nMULTI\r\n";
const UNWATCH: &[u8] = b"*1\r\n$7\r\nUNWATCH\r\n";
pub(super) const PING: &[u8] = b"*1\r\n$4\r\nPING\r\n";

/// What the client does for a command.
#[derive(Debug)]
pub(super) enum Step {
    Run(Request, Finish, Order),
    Change(Change),
    Reset,
    /// The connection ends with this reply.
    Close(Vec<u8>, End),
}

/// Whether other commands of the client may be on their way beside a request.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Order {
    Pipelined,
    Alone,
    /// It runs alone, and may wait for long.
    Blocking,
}

/// How the answers to a request become its reply.
#[derive(Debug)]
pub(super) enum Finish {
    Merged(Merge),
    Values(KeyOrder),
    /// This is the reply, whatever the shards have answered.
    Fixed(Vec<u8>),
    /// This is the reply, unless the node has refused the command.
    Instead(Vec<u8>),
    Setting,
    Watch(HashSlot),
    /// The reply to `EXEC`, which is null if the lane with its watched keys has lost them.
    Exec,
}

impl Step {
    /// Finds out whether the client is logged in.
    pub(super) fn probe() -> Step {
        Step::Run(Request::single(Target::Any, PING.to_vec()), Finish::Fixed(Vec::new()), Order::Alone)
    }

    fn reply(reply: impl Into<Vec<u8>>) -> Step {
        Step::Run(Request::default(), Finish::Fixed(reply.into()), Order::Pipelined)
    }

    fn error(text: &str) -> Step {
        Step::reply(error(text))
    }
}

#[derive(Debug, Default)]
struct Transaction {
    /// The queued commands, and their number.
    commands: Vec<u8>,
    count: usize,
    scripts: Vec<Script>,
    /// [`Class::Slot`] or [`Class::CrossSlot`], for all their keys and the watched ones.
    keys: Option<Class>,
    is_aborted: bool,
}

impl Transaction {
    fn add_keys(&mut self, keys: Option<Class>) {
        let is_mixed = self.keys.zip(keys).is_some_and(|(known, new)| known != new);
        self.keys = if is_mixed { Some(Class::CrossSlot) } else { self.keys.or(keys) };
    }
}

#[derive(Clone, Copy, Debug)]
struct Watch {
    slot: HashSlot,
    lane: LaneId,
    /// That lane has missed a key, because the slot had left.
    is_broken: bool,
}

/// The state of a connection on which the meaning of a command depends.
#[derive(Debug)]
pub(super) struct Planner {
    /// The address of the proxy for this client.
    address: Address,
    find_command: FindCommand,
    pub(super) proto: Proto,
    /// `None` until a node has answered.
    pub(super) is_logged_in: Option<bool>,
    transaction: Option<Transaction>,
    watch: Option<Watch>,
    scripts: Scripts,
}

impl Planner {
    pub(super) fn new(address: Address, find_command: FindCommand) -> Planner {
        Planner {
            address,
            find_command,
            proto: Proto::Resp2,
            is_logged_in: None,
            transaction: None,
            watch: None,
            scripts: Scripts::default(),
        }
    }

    /// Returns to the state of a new connection.
    pub(super) fn reset(&mut self) {
        *self = Planner::new(self.address.clone(), self.find_command);
    }

    /// Returns the number of bytes of an open transaction.
    pub(super) fn queued(&self) -> Option<usize> {
        self.transaction.as_ref().map(|transaction| transaction.commands.len())
    }

    /// Returns the step for a command, or `None` if that needs [`Step::probe`] first.
    pub(super) fn plan(&mut self, args: Args<'_, '_>, is_subscribed: bool) -> Option<Step> {
        let command = match (self.find_command)(args) {
            Ok(command) => command,
            // A web page must not be able to send commands.
            Err(_) if tanist_resp::begins_http_line(args.at(0)) => {
                return Some(Step::Close(Vec::new(), End::Finished));
            }
            Err(error) => return Some(self.refuse(error.text())),
        };
        let class = Class::of(command, args);
        Some(match command.full_name {
            "quit" => Step::Close(OK.to_vec(), End::Finished),
            "reset" => Step::Reset,
            _ if is_subscribed && self.proto == Proto::Resp2 => {
                self.plan_for_subscriber(command, class, args)
            }
            "exec" => self.exec(command, args),
            "discard" if self.transaction.take().is_some() => self.unwatch(OK.to_vec()),
            "discard" => Step::error(Error::DISCARD_WITHOUT_MULTI.text()),
            _ if self.transaction.is_some() => self.queue(command, class, args),
            _ if needs_login(command, class) && !self.is_logged_in? => Step::error(Error::NO_AUTH.text()),
            "multi" => {
                let keys = self.watch.map(|watch| Class::Slot(watch.slot));
                self.transaction = Some(Transaction { keys, ..Transaction::default() });
                Step::reply(OK)
            }
            "watch" => self.watch(class, args),
            "unwatch" if self.watch.is_some() => self.unwatch(OK.to_vec()),
            _ => self.route(command, class, args),
        })
    }

    fn route(&mut self, command: &Command, class: Class, args: Args<'_, '_>) -> Step {
        let order = if may_block(command, args) { Order::Blocking } else { Order::Pipelined };
        let script = self.scripts.note(command, args);
        let run = |target, finish, order| {
            let part = Part { scripts: Vec::from_iter(script.clone()), ..Part::new(target, encode(args), 1) };
            Step::Run(Request::of(part), finish, order)
        };
        let forward = |target| run(target, Finish::Merged(Merge::First), order);
        match class {
            Class::Slot(slot) | Class::Scan(slot) => forward(Target::Slot(slot)),
            Class::Channels => forward(Target::Slot(CHANNEL_SLOT)),
            Class::Any => forward(Target::Any),
            // Any node refuses the others, after its checks of the login and the arguments.
            Class::CrossSlot => split_by_slot(command, args).unwrap_or_else(|| forward(Target::Any)),
            Class::Broadcast(audience, merge) => {
                let request = Request { parts: Vec::new(), broadcast: Some((audience, encode(args))) };
                Step::Run(
                    request,
                    Finish::Merged(merge),
                    if order == Order::Blocking { order } else { Order::Alone },
                )
            }
            Class::Setting => run(Target::Any, Finish::Setting, Order::Alone),
            Class::Describe(view) => {
                run(Target::Any, Finish::Instead(view.reply(&self.address, self.proto)), order)
            }
            Class::Subscribe(_, slot) => Step::Change(Change::Subscribe(slot, encode(args))),
            Class::Unsubscribe(kind) => {
                Step::Change(Change::Unsubscribe(kind, args.iter().skip(1).map(<[u8]>::to_vec).collect()))
            }
            Class::Refused(reason) => Step::error(&unavailable(command, reason)),
        }
    }

    /// In RESP2, a subscriber has only a few commands.
    fn plan_for_subscriber(&mut self, command: &Command, class: Class, args: Args<'_, '_>) -> Step {
        match command.full_name {
            "ping" if args.len() > 2 => Step::error(Error::arity("ping").text()),
            "ping" => {
                let mut pong = Vec::new();
                tanist_resp::encode_command(&mut pong, &[b"pong", args.get(1).unwrap_or_default()]);
                Step::reply(pong)
            }
            name if name.ends_with("subscribe") => self.route(command, class, args),
            name => Step::error(&tanist_connection::subscriber::refusal(name)),
        }
    }

    /// Returns an error, which also lets an open transaction fail.
    fn refuse(&mut self, text: &str) -> Step {
        if let Some(transaction) = &mut self.transaction {
            *transaction = Transaction { is_aborted: true, ..Transaction::default() };
        }
        Step::error(text)
    }

    fn queue(&mut self, command: &Command, class: Class, args: Args<'_, '_>) -> Step {
        let keys = match class {
            _ if command.flags.has(Flags::NO_MULTI) => {
                return self.refuse(Error::not_in_multi(command.full_name).text());
            }
            Class::Slot(_) => Some(class),
            Class::Channels | Class::Any => None,
            Class::CrossSlot => return self.refuse(CROSS_SLOT),
            Class::Refused(reason) => return self.refuse(&unavailable(command, reason)),
            _ => {
                return self.refuse(&unavailable(
                    command,
                    "a transaction runs on one shard. Send it outside of MULTI",
                ));
            }
        };
        if let Some(transaction) = self.transaction.as_mut().filter(|transaction| !transaction.is_aborted) {
            args.encode_to(&mut transaction.commands);
            transaction.count += 1;
            transaction.scripts.extend(self.scripts.note(command, args));
            transaction.add_keys(keys);
        }
        Step::reply(b"+QUEUED\r\n")
    }

    fn exec(&mut self, command: &Command, args: Args<'_, '_>) -> Step {
        let Some(mut transaction) = self.transaction.take() else {
            return Step::error(Error::EXEC_WITHOUT_MULTI.text());
        };
        transaction.add_keys(of_keys(command, args));
        let Transaction { commands, count, scripts, keys, is_aborted } = transaction;
        let (target, order) = match (keys, self.watch) {
            _ if is_aborted => return self.unwatch(error(Error::EXEC_ABORT.text())),
            (Some(Class::CrossSlot), _) => return self.unwatch(error(CROSS_SLOT)),
            (_, Some(Watch { is_broken: true, .. })) => return self.unwatch(self.null()),
            (_, Some(Watch { lane, .. })) => (Target::Lane(lane), Order::Alone),
            (Some(Class::Slot(slot)), None) => (Target::Slot(slot), Order::Pipelined),
            (_, None) => (Target::Slot(CHANNEL_SLOT), Order::Pipelined),
        };
        self.watch = None;
        // A node recognises a refused `EXEC` of a proxy by its capital letters.
        let exec = Vec::from_iter([&b"EXEC"[..]].into_iter().chain(args.skip(1).iter()));
        let part =
            Part::new(target, [MULTI, &commands, &encode(Args::from_slices(&exec))].concat(), count + 2);
        Step::Run(Request::of(Part { scripts, ..part }), Finish::Exec, order)
    }

    fn watch(&self, class: Class, args: Args<'_, '_>) -> Step {
        let (slot, target) = match (class, self.watch) {
            (Class::Slot(slot), None) => (slot, Target::Slot(slot)),
            (Class::Slot(slot), Some(watch)) if slot == watch.slot => (slot, Target::Lane(watch.lane)),
            _ => return Step::error(CROSS_SLOT),
        };
        Step::Run(Request::single(target, encode(args)), Finish::Watch(slot), Order::Alone)
    }

    /// Ends the watch if there is one, and then gives this reply.
    fn unwatch(&mut self, reply: Vec<u8>) -> Step {
        match self.watch.take() {
            Some(Watch { lane, .. }) => Step::Run(
                Request::single(Target::Lane(lane), UNWATCH.to_vec()),
                Finish::Fixed(reply),
                Order::Alone,
            ),
            None => Step::reply(reply),
        }
    }

    fn null(&self) -> Vec<u8> {
        let mut reply = Vec::new();
        Reply::new(&mut reply, self.proto).null_array();
        reply
    }

    /// Appends the reply to a request that has ended.
    pub(super) fn finish(&mut self, request: &Request, finish: Finish, out: &mut Vec<u8>) {
        let answer = request.answers().next();
        let is_lost = request.parts.first().is_some_and(|part| matches!(part.state, State::Lost));
        // Only `RESET` ends a login.
        self.is_logged_in = self.is_logged_in.max(answer.map(|answer| answer.is_logged_in));
        match finish {
            Finish::Merged(merge) => merge.put(request, out),
            Finish::Values(order) => order.put(request, out),
            Finish::Fixed(reply) => out.extend(reply),
            Finish::Instead(reply) => out.extend_from_slice(request.first_error().unwrap_or(&reply)),
            Finish::Exec if is_lost => out.extend(self.null()),
            Finish::Exec => Merge::First.put(request, out),
            Finish::Watch(_) if is_lost => {
                self.watch.iter_mut().for_each(|watch| watch.is_broken = true);
                out.extend_from_slice(OK);
            }
            Finish::Watch(slot) => {
                let begun = answer.filter(|answer| !is_error(&answer.reply));
                self.watch =
                    self.watch.or(begun.map(|answer| Watch { slot, lane: answer.lane, is_broken: false }));
                Merge::First.put(request, out);
            }
            Finish::Setting => {
                // Only `HELLO` replies with a map, which is an array in RESP2.
                match answer.and_then(|answer| answer.reply.first()) {
                    Some(b'%') => self.proto = Proto::Resp3,
                    Some(b'*') => self.proto = Proto::Resp2,
                    _ => {}
                }
                Merge::First.put(request, out);
            }
        }
    }
}

/// Returns whether the proxy answers a command itself, or keeps memory for it. The nodes check the login for all others.
fn needs_login(command: &Command, class: Class) -> bool {
    command.full_name == "multi"
        || command.family == Family::Scripting
        || matches!(class, Class::Unsubscribe(_))
}

/// Splits a command whose result does not depend on running as a whole.
fn split_by_slot(command: &Command, args: Args<'_, '_>) -> Option<Step> {
    let (step, merge) = match command.full_name {
        "mget" => (1, None),
        "del" | "unlink" | "exists" | "touch" => (1, Some(Merge::Sum)),
        "mset" if args.len().is_multiple_of(2) => return Some(Step::error(Error::arity("mset").text())),
        "mset" => (2, Some(Merge::First)),
        _ => return None,
    };
    let (request, order) = split(args, step);
    Some(Step::Run(request, merge.map_or(Finish::Values(order), Finish::Merged), Order::Pipelined))
}

fn unavailable(command: &Command, reason: &str) -> String {
    format!("ERR The proxy of a cluster cannot run '{}': {reason}", command.full_name)
}

fn encode(args: Args<'_, '_>) -> Vec<u8> {
    let mut command = Vec::new();
    args.encode_to(&mut command);
    command
}
