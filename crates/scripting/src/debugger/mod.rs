//! The script debugger (`SCRIPT DEBUG`): stops a script before its lines and runs commands of a client.
//!
//! A [`Debugger`] is one session. It is attached to a Lua state for one run ([`crate::Engine::debug`]); only
//! then does Lua call the hook at each line. The session runs on the script's own stack and exchanges data
//! with the client through requests ([`crate::ScriptRequest::DebugSend`],
//! [`crate::ScriptRequest::DebugReceive`]), so this module does no I/O. Every message is an array of simple
//! strings.
//!
//! Source: the documentation of Redis' Lua debugger, and replies of Valkey 9.1.
//!
//! - `session`: when to stop, and the command loop; `command`: parser and help; `show`: formats values and
//!   replies.
//! - `frames`: the call stack and the hook.

mod command;
mod frames;
mod session;
mod show;

pub(crate) use frames::watch_lines;

use crate::lua::Stack;
use std::ops::Range;

/// Maximum number of breakpoints.
const MAX_BREAKPOINTS: usize = 64;
/// Default of `maxlen`: bytes printed of a value or reply.
const DEFAULT_MAX_LEN: usize = 256;
/// Maximum bytes printed of a value, even with `maxlen 0`: tables that refer to each other have no natural
/// end.
const MAX_SHOWN_BYTES: usize = 64 << 20;
/// The lowest limit that `maxlen` can set.
const MIN_MAX_LEN: usize = 60;

/// A debugging session.
#[derive(Debug)]
pub struct Debugger {
    /// The script's lines, without line ends.
    lines: Vec<Box<[u8]>>,
    /// Line numbers, in the order in which they were set.
    breakpoints: Vec<usize>,
    /// Whether to stop at the next line.
    step: bool,
    /// Whether the script has called `redis.breakpoint()`: stop at the next line.
    breakpoint_called: bool,
    /// The script's last reached line, from 1.
    current: usize,
    /// `maxlen`: bytes printed of a value or reply; 0 for all.
    maxlen: usize,
    /// Whether the client was told about `maxlen`.
    hint_shown: bool,
    /// Lines of the next message.
    output: Vec<Vec<u8>>,
    /// Input of the client. The first `used` bytes are the current command.
    input: Vec<u8>,
    used: usize,
    /// Ranges of that command's words in `input`.
    words: Vec<Range<usize>>,
    /// Seconds that the script may run between two stops before it counts as an infinite loop.
    max_run_secs: f64,
    /// When the script was resumed, in seconds of [`crate::Ask::Clock`].
    resumed_at: Option<f64>,
}

/// Why a script stops.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Reason {
    Step,
    Breakpoint,
    Called,
    TooLong,
}

impl Reason {
    const fn text(self) -> &'static str {
        match self {
            Reason::Step => "step over",
            Reason::Breakpoint => "break point",
            Reason::Called => "server.breakpoint() called",
            Reason::TooLong => "timeout reached, infinite loop?",
        }
    }
}

impl Debugger {
    /// Creates a session that stops before the first line. After `max_run_secs` seconds without a stop, the
    /// script is stopped as an infinite loop.
    #[must_use]
    pub fn new(source: &[u8], max_run_secs: f64) -> Debugger {
        let end = source.iter().rposition(|b| !matches!(b, b'\r' | b'\n')).map_or(0, |last| last + 1);
        Debugger {
            lines: source[..end].split(|&b| b == b'\n').map(Box::from).collect(),
            breakpoints: Vec::new(),
            step: true,
            breakpoint_called: false,
            current: 0,
            maxlen: DEFAULT_MAX_LEN,
            hint_shown: false,
            output: Vec::new(),
            input: Vec::new(),
            used: 0,
            words: Vec::new(),
            max_run_secs,
            resumed_at: None,
        }
    }

    /// Returns the last message of the session, which ends it.
    #[must_use]
    pub fn final_message(mut self) -> Vec<u8> {
        self.print("<endsession>");
        self.message()
    }

    /// `redis.breakpoint()`
    pub(crate) fn request_stop(&mut self) {
        self.breakpoint_called = true;
    }

    /// `redis.debug(...)`: prints the values on the stack of the running function.
    pub(crate) fn show_arguments(&mut self, lua: &mut Stack) {
        let max = lua.memory().limit();
        let mut line = format!("<debug> line {}: ", self.current).into_bytes();
        for i in 1..=lua.top() {
            if i > 1 {
                line.extend_from_slice(b", ");
            }
            lua.push_copy(i);
            show::value(lua, max.min(MAX_SHOWN_BYTES), &mut line);
            lua.pop(1);
        }
        self.output.push(line);
    }

    fn print(&mut self, text: &str) {
        self.output.push(text.as_bytes().to_vec());
    }

    /// Prints a value, truncated to `maxlen`.
    fn print_truncated(&mut self, mut text: Vec<u8>) {
        let cut = self.maxlen > 0 && text.len() > self.maxlen;
        if cut {
            text.truncate(self.maxlen);
            text.extend_from_slice(b" ...");
        }
        self.output.push(text);
        if cut && !self.hint_shown {
            self.hint_shown = true;
            self.print("<hint> The above reply was trimmed. Use 'maxlen 0' to disable trimming.");
        }
    }

    /// Returns the number of bytes to format for a value, at most `max`.
    fn display_limit(&self, max: usize) -> usize {
        let max = max.min(MAX_SHOWN_BYTES);
        if self.maxlen == 0 { max } else { max.min(self.maxlen.saturating_add(1)) }
    }

    /// Returns the queued output as one array reply and clears the queue.
    fn message(&mut self) -> Vec<u8> {
        let mut message = format!("*{}\r\n", self.output.len()).into_bytes();
        for line in self.output.drain(..) {
            message.push(b'+');
            message.extend(line.iter().map(|&b| if matches!(b, b'\r' | b'\n') { b' ' } else { b }));
            message.extend_from_slice(b"\r\n");
        }
        message
    }

    /// Returns the reason to stop at the current line, if any.
    fn reason(&self) -> Option<Reason> {
        if self.breakpoint_called {
            Some(Reason::Called)
        } else if self.breakpoints.contains(&self.current) {
            Some(Reason::Breakpoint)
        } else {
            self.step.then_some(Reason::Step)
        }
    }

    /// Stops the script: prints the reason and the line.
    fn stop(&mut self, reason: Reason) {
        (self.step, self.breakpoint_called) = (false, false);
        self.print(&format!("* Stopped at {}, stop reason = {}", self.current, reason.text()));
        self.print_line(self.current);
    }

    /// Prints a line of the script with its number, and marks the current line and breakpoints.
    fn print_line(&mut self, number: usize) {
        let mark = match (number == self.current, self.breakpoints.contains(&number)) {
            (true, true) => "->#",
            (true, false) => "-> ",
            (false, true) => "  #",
            (false, false) => "   ",
        };
        let text = number.checked_sub(1).and_then(|i| self.lines.get(i));
        let text = text.map_or(b"<out of range source code line>".as_slice(), |line| line);
        let line = [format!("{mark}{number:<3} ").as_bytes(), text].concat();
        self.output.push(line);
    }

    /// Prints the lines that are at most `context` away from `middle`.
    fn print_lines(&mut self, middle: i64, context: i64) {
        for number in 1..=self.lines.len() {
            if (number as i64).abs_diff(middle) as i128 <= i128::from(context) {
                self.print_line(number);
            }
        }
    }

    /// Prints all breakpoints.
    fn print_breakpoints(&mut self) {
        if self.breakpoints.is_empty() {
            return self.print("No breakpoints set. Use 'b <line>' to add one.");
        }
        self.print(&format!("{} breakpoints set:", self.breakpoints.len()));
        for i in 0..self.breakpoints.len() {
            self.print_line(self.breakpoints[i]);
        }
    }

    /// Sets a breakpoint at `line`, removes the one at `-line`, or removes all for 0.
    fn change_breakpoints(&mut self, line: i64) {
        let number = usize::try_from(line.unsigned_abs()).unwrap_or(usize::MAX);
        let existing = self.breakpoints.iter().position(|&b| b == number);
        match (line.signum(), existing) {
            (0, _) => {
                self.breakpoints.clear();
                self.print("All breakpoints removed.");
            }
            (-1, Some(i)) => {
                self.breakpoints.remove(i);
                self.print("Breakpoint removed.");
            }
            (-1, None) => self.print("No breakpoint in the specified line."),
            _ if self.breakpoints.len() == MAX_BREAKPOINTS => self.print("Too many breakpoints set."),
            (_, None) if number <= self.lines.len() => {
                self.breakpoints.push(number);
                self.print_lines(line, 1);
            }
            _ => self.print("Wrong line number."),
        }
    }

    /// `maxlen [len]`
    fn set_maxlen(&mut self, argument: Option<&[u8]>) {
        let Some(argument) = argument else {
            return self.print(&format!("Current maxlen is {}", self.maxlen));
        };
        let Some(n) = tanist_resp::number::parse_i64(argument).and_then(|n| usize::try_from(n).ok()) else {
            return self.print("<error> Invalid maxlen value.");
        };
        self.hint_shown = true;
        self.maxlen = if n == 0 { 0 } else { n.max(MIN_MAX_LEN) };
        if n == 0 {
            self.print("<value> replies are not truncated.");
        } else {
            self.print(&format!("<value> replies are truncated at {} bytes.", self.maxlen));
        }
    }

    /// The client has disconnected: continue without stops.
    fn detach(&mut self) {
        self.step = false;
        self.breakpoints.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn message(debugger: &mut Debugger) -> String {
        String::from_utf8(debugger.message()).expect("text")
    }

    #[test]
    fn lines_count_from_one_without_trailing_empty_lines() {
        let mut debugger = Debugger::new(b"\na\r\nb\n\r\n\n", 5.0);
        debugger.current = 2;
        debugger.print_lines(1, 100);
        assert_eq!(message(&mut debugger), "*3\r\n+   1   \r\n+-> 2   a \r\n+   3   b\r\n");
        debugger.print_line(4);
        assert_eq!(message(&mut debugger), "*1\r\n+   4   <out of range source code line>\r\n");
        debugger.print_lines(i64::MIN, i64::MAX);
        debugger.print_lines(2, -1);
        assert_eq!(message(&mut debugger), "*0\r\n");
    }

    #[test]
    fn breakpoints_are_added_and_removed() {
        let mut debugger = Debugger::new(b"a\nb\nc", 5.0);
        for (line, answer) in [
            (2, "*3\r\n+   1   a\r\n+  #2   b\r\n+   3   c\r\n"),
            (2, "*1\r\n+Wrong line number.\r\n"),
            (4, "*1\r\n+Wrong line number.\r\n"),
            (i64::MAX, "*1\r\n+Wrong line number.\r\n"),
            (i64::MIN, "*1\r\n+No breakpoint in the specified line.\r\n"),
            (-3, "*1\r\n+No breakpoint in the specified line.\r\n"),
            (-2, "*1\r\n+Breakpoint removed.\r\n"),
            (0, "*1\r\n+All breakpoints removed.\r\n"),
        ] {
            debugger.change_breakpoints(line);
            assert_eq!(message(&mut debugger), answer, "{line}");
        }
        let mut debugger = Debugger::new("x\n".repeat(100).as_bytes(), 5.0);
        for line in 1..=MAX_BREAKPOINTS as i64 {
            debugger.change_breakpoints(line);
        }
        message(&mut debugger);
        debugger.change_breakpoints(99);
        assert_eq!(message(&mut debugger), "*1\r\n+Too many breakpoints set.\r\n");
        debugger.print_breakpoints();
        assert!(message(&mut debugger).starts_with("*65\r\n+64 breakpoints set:\r\n+  #1   x\r\n"));
    }

    #[test]
    fn long_values_are_truncated_until_maxlen_0() {
        let mut debugger = Debugger::new(b"a", 5.0);
        debugger.print_truncated(vec![b'x'; 256]);
        assert_eq!(message(&mut debugger), format!("*1\r\n+{}\r\n", "x".repeat(256)));
        debugger.print_truncated(vec![b'x'; 257]);
        let hint = "<hint> The above reply was trimmed. Use 'maxlen 0' to disable trimming.";
        assert_eq!(message(&mut debugger), format!("*2\r\n+{} ...\r\n+{hint}\r\n", "x".repeat(256)));
        for (argument, answer) in [
            (None, "Current maxlen is 256"),
            (Some("1"), "<value> replies are truncated at 60 bytes."),
            (Some("0"), "<value> replies are not truncated."),
            (Some("-1"), "<error> Invalid maxlen value."),
            (Some("x"), "<error> Invalid maxlen value."),
        ] {
            debugger.set_maxlen(argument.map(str::as_bytes));
            assert_eq!(message(&mut debugger), format!("*1\r\n+{answer}\r\n"), "{argument:?}");
        }
        debugger.print_truncated(vec![b'x'; 1000]);
        assert_eq!(message(&mut debugger), format!("*1\r\n+{}\r\n", "x".repeat(1000)));
    }
}
