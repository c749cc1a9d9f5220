//! A Lua state that runs one script at a time, on a separate stack.
//!
//! A script suspends with a request ([`ScriptRequest`]) and resumes with the response ([`ScriptResponse`]): to call a command,
//! to read the clock, and once per slice of instructions to learn whether it was killed. Suspending takes a
//! few nanoseconds and works anywhere in a script, also inside `pcall`, a sort comparison or a Lua coroutine.
//! Until it resumes the script, the caller owns the node and may serve other clients.
//!
//! Why the `unsafe` code here is sound:
//! - The two sides share one allocation ([`Shared`]) that lives as long as the state. Each side has its own
//!   handle ([`Lua`]), which a switch borrows mutably, so neither keeps a reference across it.
//! - No value that needs dropping is live on the script's stack when it suspends or when Lua raises an error,
//!   so a cancelled script's stack can be discarded.
//! - The state can move to another thread, even while a script is suspended: neither Lua nor the functions
//!   here use thread-local data.
#![allow(unsafe_code)]

use crate::convert;
use crate::debugger::{self, Debugger};
use crate::lua::{GLOBALS, Kind, Lua};
use crate::memory;
use crate::sandbox;
use crate::shared::{RunState, Shared, killed_text};
use corosensei::stack::DefaultStack;
use corosensei::{Coroutine, CoroutineResult};
use mlua_sys as sys;
use std::ffi::c_int;
use std::ptr::NonNull;
use tanist_resp::Proto;

/// Instructions between two [`ScriptRequest::Pause`] requests.
pub const SLICE: u32 = 100_000;
/// Stack size of a script in bytes; only touched pages use memory. Lua's own limits (200 nested C calls, each
/// with at most one buffer of 8 KiB; `sandbox` limits patterns) stay within half of it.
const STACK: usize = 8 << 20;

/// A request of a suspended script.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ScriptRequest {
    /// Run the command in [`Engine::request`]. Response: [`ScriptResponse::Continue`].
    Call,
    /// Check whether the user may run the command in [`Engine::request`]. Response: [`ScriptResponse::Allowed`],
    /// [`ScriptResponse::Denied`] or [`ScriptResponse::Unknown`].
    Check,
    /// Write a line to the log. The first argument of [`Engine::request`] is the level as a digit, the second
    /// the text.
    Log,
    /// Read the clock. Response: [`ScriptResponse::Seconds`].
    Clock,
    /// A slice of instructions has run. Response: [`ScriptResponse::Continue`] or [`ScriptResponse::Kill`].
    Pause,
    /// Send the first argument of [`Engine::request`] to the debugging client. Response: [`ScriptResponse::Continue`].
    DebugSend,
    /// Receive input from the debugging client and write it where replies go. Response: [`ScriptResponse::Continue`] or
    /// [`ScriptResponse::Disconnected`].
    DebugReceive,
}

/// The response to an [`ScriptRequest`].
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum ScriptResponse {
    /// The request is done; continue.
    Continue,
    /// End with an error that the script cannot catch.
    Kill,
    /// The user may run the command.
    Allowed,
    /// The user may not run the command.
    Denied,
    /// The command does not exist.
    Unknown,
    /// Seconds since an arbitrary start.
    Seconds(f64),
    /// The debugging client has disconnected.
    Disconnected,
}

/// The state of a script after [`Engine::resume`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Step {
    /// It is suspended until it gets a response.
    Asks(ScriptRequest),
    /// It has ended; its reply is [`Engine::output`].
    Done {
        /// Whether the reply is or contains an error.
        failed: bool,
    },
}

/// The commands that a Lua state serves; their globals differ.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Purpose {
    /// `EVAL`, `EVALSHA` and `SCRIPT`.
    Scripts,
    /// `FUNCTION` and `FCALL`.
    Functions,
}

/// Versions in the API of scripts.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Versions {
    /// `redis.REDIS_VERSION`, `major.minor.patch`.
    pub redis: &'static str,
    /// `server.SERVER_NAME`.
    pub name: &'static str,
    /// `server.VALKEY_VERSION`.
    pub valkey: &'static str,
}

/// A compiled function in the registry of the Lua state.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct FunctionRef(c_int);

impl FunctionRef {
    /// Pops the function on top of the stack and stores it.
    pub(crate) fn of(lua: &mut Lua) -> FunctionRef {
        FunctionRef(lua.keep())
    }
}

/// A function registered by a library that is being loaded.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Registered {
    pub(crate) name: Vec<u8>,
    pub(crate) description: Option<Vec<u8>>,
    pub(crate) flags: crate::Flags,
    pub(crate) function: FunctionRef,
}

/// What a run executes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Job {
    Script,
    Function,
    Load,
}

type Script = Coroutine<ScriptResponse, ScriptRequest, bool, DefaultStack>;

/// A Lua state and its stack.
pub struct Engine {
    lua: Lua,
    shared: NonNull<Shared>,
    stack: Option<DefaultStack>,
    running: Option<Script>,
    purpose: Purpose,
}

// SAFETY: nothing in it is bound to a thread, see the module comment.
unsafe impl Send for Engine {}

impl std::fmt::Debug for Engine {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Engine").field("purpose", &self.purpose).field("running", &self.is_running()).finish()
    }
}

impl Engine {
    /// Creates a state with the sandbox set up.
    ///
    /// # Errors
    /// If the system has no memory for the stack.
    pub fn new(purpose: Purpose, versions: Versions) -> Result<Engine, String> {
        let stack = DefaultStack::new(STACK).map_err(|error| error.to_string())?;
        let shared = NonNull::from(Box::leak(Box::new(Shared::new(purpose))));
        // SAFETY: the allocator has the required signature. Its user data outlives the state, which outlives
        // the handle, see `Drop`. The allocator does not fail yet, so the state is not null.
        let mut lua =
            unsafe { Lua::from_raw(sys::lua_newstate(memory::allocate::<Shared>, shared.as_ptr().cast())) };
        sandbox::set_up(&mut lua, purpose, versions);
        watch_slices(&lua);
        Ok(Engine { lua, shared, stack: Some(stack), running: None, purpose })
    }

    /// Compiles a script or library.
    ///
    /// # Errors
    /// Lua's message.
    pub fn compile(&mut self, code: &[u8]) -> Result<FunctionRef, Vec<u8>> {
        let name = match self.purpose {
            Purpose::Scripts => "@user_script",
            Purpose::Functions => "@user_function",
        };
        if self.is_running() {
            return Err(b"a script is running".to_vec());
        }
        self.lua.set_top(sandbox::FIXED);
        if self.lua.compile(code, name) {
            Ok(FunctionRef(self.lua.keep()))
        } else {
            let message = self.lua.bytes(-1).unwrap_or_default().to_vec();
            self.lua.pop(1);
            Err(message)
        }
    }

    /// Removes a compiled function from the state.
    pub fn forget(&mut self, function: FunctionRef) {
        // A script may be suspended where allocations can fail, and an error must not unwind this stack.
        let before = self.lua.memory().set_enforced(false);
        self.lua.forget(function.0);
        self.lua.memory().set_enforced(before);
    }

    /// Prepares a run; [`Engine::resume`] with [`ScriptResponse::Continue`] starts it. `client` is the protocol of the
    /// reply. Does nothing while another run is suspended.
    pub fn begin<'k>(
        &mut self,
        function: FunctionRef,
        keys: impl ExactSizeIterator<Item = &'k [u8]>,
        arguments: impl ExactSizeIterator<Item = &'k [u8]>,
        client: Proto,
    ) {
        if self.is_running() {
            return;
        }
        let lua = &mut self.lua;
        lua.set_top(sandbox::FIXED);
        let job = match self.purpose {
            Purpose::Scripts => {
                push_strings(lua, keys);
                lua.set_field(sandbox::REAL_GLOBALS, "KEYS");
                push_strings(lua, arguments);
                lua.set_field(sandbox::REAL_GLOBALS, "ARGV");
                Job::Script
            }
            Purpose::Functions => {
                push_strings(lua, keys);
                push_strings(lua, arguments);
                Job::Function
            }
        };
        self.run_state_mut().client = client;
        self.start(function, job);
    }

    /// Prepares to load a library: its code runs and registers functions.
    pub(crate) fn begin_load(&mut self, function: FunctionRef) {
        if self.is_running() {
            return;
        }
        self.lua.set_top(sandbox::FIXED);
        sandbox::show_library_globals(&mut self.lua, true);
        self.run_state_mut().registering = true;
        self.start(function, Job::Load);
    }

    fn start(&mut self, function: FunctionRef, job: Job) {
        let run_state = self.run_state_mut();
        run_state.proto = Proto::Resp2;
        run_state.repl = REPL_ALL;
        run_state.output.clear();
        run_state.output.shrink_to(KEPT_CAPACITY);
        run_state.errors.clear();
        run_state.registered.clear();
        let raw = self.lua.raw();
        let Some(stack) = self.stack.take() else { return };
        if self.is_debugged() {
            debugger::watch_lines(&self.lua);
        }
        self.running = Some(Coroutine::with_stack(stack, move |yielder, _| {
            // SAFETY: the state outlives the coroutine, see `Drop`, and `resume` borrows the engine mutably.
            let lua = &mut unsafe { Lua::from_raw(raw) };
            // SAFETY: this is the coroutine of the yielder. The engine does not use its own handle to suspend.
            unsafe { lua.with_yielder(yielder, |lua| run(lua, function, job)) }
        }));
    }

    /// Resumes the script with the response to its request. Without a script it does nothing.
    pub fn resume(&mut self, answer: ScriptResponse) -> Step {
        let Some(script) = &mut self.running else { return Step::Done { failed: true } };
        match script.resume(answer) {
            CoroutineResult::Yield(ask) => Step::Asks(ask),
            CoroutineResult::Return(ok) => {
                self.stack = self.running.take().map(Script::into_stack);
                let debugged = self.is_debugged();
                if std::mem::take(&mut self.run_state_mut().killed) || debugged {
                    watch_slices(&self.lua);
                }
                let run_state = self.run_state_mut();
                run_state.registering = false;
                for buffer in [&mut run_state.reply, &mut run_state.scratch] {
                    buffer.clear();
                    buffer.shrink_to(KEPT_CAPACITY);
                }
                Step::Done { failed: !ok }
            }
        }
    }

    /// Attaches a debugging session to the next run.
    pub fn debug(&mut self, session: Box<Debugger>) {
        self.run_state_mut().debugger = Some(session);
    }

    /// Detaches and returns the debugging session after the run.
    pub fn end_debugging(&mut self) -> Option<Box<Debugger>> {
        self.run_state_mut().debugger.take()
    }

    /// Whether the run is debugged; then it does not suspend with [`ScriptRequest::Pause`].
    #[must_use]
    pub fn is_debugged(&self) -> bool {
        self.run_state().debugger.is_some()
    }

    /// Whether a script is suspended.
    #[must_use]
    pub fn is_running(&self) -> bool {
        self.running.is_some()
    }

    /// Returns the arguments of the script's request, and the buffer for the reply: RESP in the protocol of
    /// [`Engine::proto`].
    pub fn request(&mut self) -> (&[&[u8]], &mut Vec<u8>) {
        self.run_state_mut().request()
    }

    /// The protocol of replies to the script.
    #[must_use]
    pub fn proto(&self) -> Proto {
        self.run_state().proto
    }

    /// The flags set by `redis.set_repl`.
    #[must_use]
    pub fn repl(&self) -> u8 {
        self.run_state().repl
    }

    /// The script's reply, after it has ended.
    #[must_use]
    pub fn output(&self) -> &[u8] {
        &self.run_state().output
    }

    /// Error codes in the reply that are not yet counted in `errorstats`.
    #[must_use]
    pub fn uncounted_errors(&self) -> &[Vec<u8>] {
        &self.run_state().errors
    }

    /// Sets the limit in bytes for the state's memory; a script that exceeds it gets the error `not enough
    /// memory`. Temporary buffers of this crate's functions do not count, but each result must fit the limit.
    pub fn set_memory_limit(&mut self, bytes: usize) {
        self.lua.memory().set_limit(bytes);
    }

    /// Bytes that the state has allocated.
    #[must_use]
    pub fn memory(&self) -> usize {
        self.lua.memory().used()
    }

    /// Takes the functions that the loaded library has registered.
    pub(crate) fn take_registered(&mut self) -> Vec<Registered> {
        std::mem::take(&mut self.run_state_mut().registered)
    }

    fn run_state(&self) -> &RunState {
        self.lua.run_state_ref()
    }

    fn run_state_mut(&mut self) -> &mut RunState {
        self.lua.run_state()
    }
}

impl Drop for Engine {
    fn drop(&mut self) {
        if let Some(mut script) = self.running.take() {
            // SAFETY: nothing on its stack needs dropping, see the module comment.
            unsafe { script.force_reset() };
        }
        // SAFETY: no code runs in the state any more, since scripts cannot create finalizers. Its allocator's
        // user data is freed last.
        unsafe {
            sys::lua_close(self.lua.raw());
            drop(Box::from_raw(self.shared.as_ptr()));
        }
    }
}

/// Bytes of buffer capacity that are kept between runs.
const KEPT_CAPACITY: usize = 64 << 10;
/// `redis.REPL_ALL`
pub const REPL_ALL: u8 = 3;

/// Runs a function on the script's stack. Returns whether it ended without an error.
fn run(lua: &mut Lua, function: FunctionRef, job: Job) -> bool {
    let arguments = lua.top() - sandbox::FIXED;
    // SAFETY: the function is in the registry and goes below its arguments; the protected call catches
    // errors.
    let ok = unsafe {
        sys::lua_rawgeti_(lua.raw(), sys::LUA_REGISTRYINDEX, function.0);
        sys::lua_insert(lua.raw(), sandbox::FIXED + 1);
        lua.memory().begin();
        sys::lua_pcall(lua.raw(), arguments, 1, sandbox::ERROR_HANDLER) == sys::LUA_OK
    };
    let limit_hit = lua.memory().end();
    if !ok {
        let (stack, state) = lua.split();
        convert::write_error(stack, state, job == Job::Load);
    } else if job != Job::Load {
        let (stack, state) = lua.split();
        convert::write_reply(stack, state);
    }
    lua.set_top(sandbox::FIXED);
    if limit_hit {
        // Most of it is garbage now. Collect it here, so that the next script does not pay for it.
        lua.collect();
    }
    if job == Job::Load {
        sandbox::show_library_globals(lua, false);
    }
    ok && lua.run_state().errors.is_empty() && !lua.run_state().output.starts_with(b"-")
}

fn push_strings<'k>(lua: &mut Lua, strings: impl ExactSizeIterator<Item = &'k [u8]>) {
    lua.push_table(strings.len(), 0);
    for (i, string) in strings.enumerate() {
        lua.push_bytes(string);
        lua.raw_set_at(-2, i + 1);
    }
}

/// Calls the hook at slices only.
fn watch_slices(lua: &Lua) {
    // SAFETY: the state is alive.
    unsafe { sys::lua_sethook(lua.raw(), Some(hook), sys::LUA_MASKCOUNT, SLICE as c_int) };
}

/// Runs after every slice of instructions.
///
/// # Safety
/// Only Lua calls it, in the state of an engine.
unsafe extern "C-unwind" fn hook(raw: *mut sys::lua_State, _: *mut sys::lua_Debug) {
    // SAFETY: Lua passes its running thread; the handles of outer frames are borrowed by their calls.
    let lua = &mut unsafe { Lua::from_raw(raw) };
    if !lua.run_state().killed {
        if lua.ask(ScriptRequest::Pause) != ScriptResponse::Kill {
            return;
        }
        lua.run_state().killed = true;
    }
    let text = killed_text(lua.run_state().purpose);
    lua.memory().set_enforced(false);
    // SAFETY: Lua reserves stack slots for hooks and lets them raise errors; nothing here needs dropping.
    // From now on the hook runs at every instruction, so the script cannot catch the error and continue.
    unsafe {
        sys::lua_sethook(raw, Some(hook), sys::LUA_MASKCOUNT, 1);
        if sys::lua_checkstack(raw, 4) != 0 {
            lua.push_error_table(text);
        } else {
            sys::lua_pushnil(raw);
        }
        lua.memory().set_enforced(true);
        sys::lua_error(raw);
    }
}

/// The error handler of every run: converts an error into a table and adds the position, like Redis.
pub(crate) fn handle_error(lua: &mut Lua) -> crate::lua::LuaResult {
    let position = lua.position(1).or_else(|| lua.position(2));
    if lua.kind(1) != Kind::Table {
        // Like `tostring`, without metatables.
        let text = match lua.kind(1) {
            Kind::Nil | Kind::None => b"nil".to_vec(),
            Kind::Boolean => lua.boolean(1).to_string().into_bytes(),
            Kind::String | Kind::Number => lua.text(1).unwrap_or_default().to_vec(),
            kind => format!("{}: {:p}", kind.name(), lua.address(1)).into_bytes(),
        };
        lua.push_table(0, 3);
        lua.push_bytes(&[b"ERR ", text.as_slice()].concat());
        lua.set_field(-2, "err");
    } else {
        lua.push_copy(1);
    }
    if let Some((source, line)) = position {
        lua.push_bytes(&source);
        lua.set_field(-2, "source");
        lua.push_number(line.into());
        lua.set_field(-2, "line");
    }
    Ok(1)
}

/// Pops a table and makes it the globals of the running thread.
pub(crate) fn set_globals(lua: &mut Lua) {
    lua.replace(GLOBALS);
}
