//! When a script stops, and the command loop while it is stopped.
//!
//! This runs on the script's stack, in the middle of a line. Nothing that needs dropping is live across a
//! request, and the session is borrowed only briefly, since the client's code can access it too.

use super::command::Command;
use super::{Debugger, Reason, frames, show};
use crate::api;
use crate::engine::{ScriptRequest, ScriptResponse};
use crate::lua::{GLOBALS, Kind, Lua, Stack};
use crate::sandbox;
use crate::shared::RunState;

/// Maximum number of printed arguments of a command, including its name.
const MAX_ARGUMENTS: usize = 10;
/// Errors about the call itself, which are printed without their code.
const CALL_ERRORS: [&[u8]; 4] = [
    b"-ERR Unknown command called from script",
    b"-ERR Wrong number of args calling command from script",
    b"-ERR This command is not allowed from script",
    b"-ERR ACL failure in script",
];

/// Handles a hook: a line of the script is about to run, or (`slice`) a slice of instructions has run.
///
/// # Errors
/// The message of an error that ends the script.
pub(super) fn on_event(lua: &mut Lua, slice: bool) -> Result<(), &'static str> {
    let Some(line) = frames::line_of_script(lua, 0) else { return Ok(()) };
    let Some(debugger) = &mut lua.run_state().debugger else { return Ok(()) };
    debugger.current = line;
    let reason = if slice { None } else { debugger.reason() };
    let reason = match reason {
        Some(reason) => reason,
        None if slice && runs_too_long(lua) => Reason::TooLong,
        None => return Ok(()),
    };
    if let Some(debugger) = &mut lua.run_state().debugger {
        debugger.stop(reason);
    }
    if !run_prompt(lua)? && reason == Reason::TooLong {
        return Err("timeout during Lua debugging with client closing connection");
    }
    let now = seconds(lua);
    if let Some(debugger) = &mut lua.run_state().debugger {
        debugger.resumed_at = Some(now);
    }
    Ok(())
}

fn seconds(lua: &mut Lua) -> f64 {
    match lua.ask(ScriptRequest::Clock) {
        ScriptResponse::Seconds(seconds) => seconds,
        _ => 0.0,
    }
}

fn runs_too_long(lua: &mut Lua) -> bool {
    let now = seconds(lua);
    let Some(debugger) = &mut lua.run_state().debugger else { return false };
    now - *debugger.resumed_at.get_or_insert(now) >= debugger.max_run_secs
}

/// Runs the client's commands until one resumes the script. Returns `false` if the client has disconnected.
fn run_prompt(lua: &mut Lua) -> Result<bool, &'static str> {
    loop {
        send(lua);
        let Some(command) = receive(lua)? else { return Ok(false) };
        match command {
            Command::Step => {
                if let Some(debugger) = &mut lua.run_state().debugger {
                    debugger.step = true;
                }
                return Ok(true);
            }
            Command::Continue => return Ok(true),
            Command::Abort => return Err("script aborted for user request"),
            Command::Eval => evaluate(lua),
            Command::Call => call(lua),
            command => inspect(lua, command),
        }
    }
}

/// Sends the queued output.
fn send(lua: &mut Lua) {
    let state = lua.run_state();
    let Some(debugger) = &mut state.debugger else { return };
    state.scratch = debugger.message();
    // A client that disconnects is noticed at the next read.
    lua.ask_with_scratch(ScriptRequest::DebugSend, |message| [message]);
}

/// Waits for a command. `None`: the client has disconnected.
fn receive(lua: &mut Lua) -> Result<Option<Command>, &'static str> {
    loop {
        let Some(debugger) = &mut lua.run_state().debugger else { return Ok(None) };
        if let Some(command) = debugger.next_command()? {
            return Ok(Some(command));
        }
        let answer = lua.ask(ScriptRequest::DebugReceive);
        let RunState { reply, debugger: Some(debugger), .. } = lua.run_state() else { return Ok(None) };
        if answer == ScriptResponse::Disconnected {
            debugger.detach();
            return Ok(None);
        }
        debugger.add_input(reply)?;
    }
}

/// Runs a command that only prints something or changes the session.
fn inspect(lua: &mut Lua, command: Command) {
    let max = lua.memory().limit();
    let (lua, RunState { debugger: Some(debugger), .. }) = lua.split() else { return };
    match command {
        Command::Help => debugger.print_help(),
        Command::Maxlen => {
            let argument = debugger.word(1).map(<[u8]>::to_vec);
            debugger.set_maxlen(argument.as_deref());
        }
        Command::List => {
            let middle = debugger.word(1).map_or(0, leading_number);
            let middle = if middle > 0 { middle } else { debugger.current as i64 };
            let context = debugger.word(2).map_or(5, leading_number);
            debugger.print_lines(middle, context);
        }
        Command::Whole => debugger.print_lines(1, i64::MAX),
        Command::Break => match debugger.word(1) {
            None => debugger.print_breakpoints(),
            Some(word) => match tanist_resp::number::parse_i64(word) {
                Some(line) => debugger.change_breakpoints(line),
                None => {
                    let line = [b"Invalid argument:'", word, b"'"].concat();
                    debugger.output.push(line);
                }
            },
        },
        Command::Trace => trace(lua, debugger),
        Command::Print => match debugger.word(1).map(<[u8]>::to_vec) {
            Some(name) => print(lua, debugger, &name, max),
            None => print_all(lua, debugger, max),
        },
        _ => debugger.print("<error> Unknown debugger command or wrong number of arguments."),
    }
}

/// Parses the number at the start of a word; 0 if there is none.
fn leading_number(word: &[u8]) -> i64 {
    let sign = usize::from(matches!(word.first(), Some(b'-' | b'+')));
    let digits = word[sign..].iter().take_while(|b| b.is_ascii_digit()).count();
    let text = word[..sign + digits].strip_prefix(b"+").unwrap_or(&word[..sign + digits]);
    tanist_resp::number::parse_i64(text).unwrap_or(0)
}

/// Prints the call stack.
fn trace(lua: &mut Stack, debugger: &mut Debugger) {
    let mut level = 0;
    while let Some(frame) = frames::frame(lua, level) {
        if let Some(line) = frame.line_of_script {
            let name = frame.name.as_deref().unwrap_or(b"top level");
            let from = if level == 0 { "In" } else { "From" };
            debugger.output.push([from.as_bytes(), b" ", name, b":"].concat());
            debugger.print_line(line);
        }
        level += 1;
    }
}

/// Prints the innermost local variable of this name, or `KEYS` or `ARGV`.
fn print(lua: &mut Stack, debugger: &mut Debugger, name: &[u8], max: usize) {
    let mut level = 0;
    while frames::frame(lua, level).is_some() {
        let mut i = 1;
        while let Some(found) = frames::push_local(lua, level, i) {
            if found == name {
                show_value(lua, debugger, b"<value> ", max);
                return lua.pop(1);
            }
            lua.pop(1);
            i += 1;
        }
        level += 1;
    }
    match name {
        b"KEYS" | b"ARGV" if sandbox::push_real(lua, GLOBALS) => {
            lua.push_bytes(name);
            lua.raw_get(-2);
            show_value(lua, debugger, b"<value> ", max);
            lua.pop(2);
        }
        _ => debugger.print("No such variable."),
    }
}

/// Prints all local variables of the running function.
fn print_all(lua: &mut Stack, debugger: &mut Debugger, max: usize) {
    let (mut i, mut any) = (1, false);
    while let Some(name) = frames::push_local(lua, 0, i) {
        if name != b"(*temporary)" {
            show_value(lua, debugger, &[b"<value> ", name.as_slice(), b" = "].concat(), max);
            any = true;
        }
        lua.pop(1);
        i += 1;
    }
    if !any {
        debugger.print("No local variables in the current context.");
    }
}

/// Prints the value on top of the stack, which stays there.
fn show_value(lua: &mut Stack, debugger: &mut Debugger, before: &[u8], max: usize) {
    let mut line = before.to_vec();
    show::value(lua, debugger.display_limit(max), &mut line);
    debugger.print_truncated(line);
}

/// `eval`: runs the client's code, as an expression if possible, and prints the result.
fn evaluate(lua: &mut Lua) {
    if compile(lua) {
        let ok = lua.call(0, 1);
        let max = lua.memory().limit();
        let (lua, RunState { debugger: Some(debugger), .. }) = lua.split() else { return };
        if ok {
            show_value(lua, debugger, b"<retval> ", max);
        } else {
            debugger.output.push([b"<error> ", message(lua).as_slice()].concat());
        }
    }
    lua.pop(1);
}

/// Compiles the arguments of the command. Pushes the function, or another value and returns `false`.
fn compile(lua: &mut Lua) -> bool {
    let (lua, state) = lua.split();
    let Some(debugger) = &mut state.debugger else {
        lua.push_nil();
        return false;
    };
    let words: Vec<&[u8]> = (1..debugger.words.len()).filter_map(|i| debugger.word(i)).collect();
    let code = words.join(&b' ');
    if lua.compile(&[b"return ", code.as_slice()].concat(), "@ldb_eval") {
        return true;
    }
    lua.pop(1);
    if lua.compile(&code, "@ldb_eval") {
        return true;
    }
    let line = [b"Error compiling code: ", lua.bytes(-1).unwrap_or_default()].concat();
    debugger.output.push(line);
    false
}

/// Returns the text of the error on top of the stack.
fn message(lua: &mut Stack) -> Vec<u8> {
    match lua.kind(-1) {
        Kind::Table => {
            lua.field(-1, "err");
            let text = lua.bytes(-1).unwrap_or(b"(null)").to_vec();
            lua.pop(1);
            text
        }
        Kind::String | Kind::Number => lua.text(-1).unwrap_or_default().to_vec(),
        _ => b"(null)".to_vec(),
    }
}

/// `valkey`, `redis`: runs a command like `redis.call`, which prints it and the reply.
fn call(lua: &mut Lua) {
    let (stack, RunState { debugger: Some(debugger), .. }) = lua.split() else { return };
    let count = debugger.words.len() - 1;
    if !stack.ensure(count as i32 + 1) {
        return debugger.print("max lua stack reached");
    }
    stack.push_function(api::call, 0);
    for i in 1..=count {
        stack.push_bytes(debugger.word(i).unwrap_or_default());
    }
    debugger.step = true;
    // An error is already printed.
    lua.call(count as i32, 1);
    if let Some(debugger) = &mut lua.run_state().debugger {
        debugger.step = false;
    }
    lua.pop(1);
}

impl Debugger {
    /// Prints the command that is about to run, in step mode.
    #[cold]
    pub(crate) fn report_call(&mut self, request: &[&[u8]]) {
        if !self.step {
            return;
        }
        let mut line = b"<command>".to_vec();
        for word in request.iter().take(MAX_ARGUMENTS) {
            line.push(b' ');
            line.extend_from_slice(word);
        }
        if request.len() > MAX_ARGUMENTS {
            line.extend_from_slice(format!(" ... ({} more)", request.len() - MAX_ARGUMENTS).as_bytes());
        }
        self.output.push(line);
    }

    /// Prints the reply of a command, in step mode. `max` limits the formatted bytes.
    #[cold]
    pub(crate) fn report_reply(&mut self, reply: &[u8], max: usize) {
        if !self.step {
            return;
        }
        let mut line = b"<reply> ".to_vec();
        show::reply(reply, self.display_limit(max), &mut line);
        self.print_truncated(line);
        if reply.first() == Some(&b'-') {
            let bare = CALL_ERRORS.iter().any(|begin| reply.starts_with(begin));
            let text = if bare { reply[b"-ERR ".len()..].trim_ascii_end() } else { reply };
            self.output.push([b"<error> ", text].concat());
        }
    }
}

impl RunState {
    /// Prints an error raised by a function of this crate, in step mode.
    #[cold]
    pub(crate) fn report_error(&mut self, text: &[&[u8]]) {
        if let Some(debugger) = &mut self.debugger
            && debugger.step
        {
            debugger.output.push([b"<error> ", text.concat().as_slice()].concat());
        }
    }
}
