//! The data that a script shares with the caller of the engine, and the requests with which it suspends.
//!
//! The `unsafe` code relies on two invariants:
//! - The [`RunState`] is borrowed from a handle ([`Lua`]). Calling a script's code and suspending borrow that
//!   handle mutably, so no reference is in use when another handle is.
//! - The request has arguments only while the script is suspended with them. Until it resumes, neither its
//!   stack nor `scratch` changes.
#![allow(unsafe_code)]

use crate::debugger::Debugger;
use crate::engine::{Purpose, REPL_ALL, Registered, ScriptRequest, ScriptResponse};
use crate::lua::{Kind, Lua, LuaError, Stack};
use crate::memory::Memory;
use crate::random::Lrand48;
use corosensei::Yielder;
use std::cell::{Cell, UnsafeCell};
use std::ptr;
use tanist_resp::{Proto, double};

/// The data of a run that both sides access.
pub(crate) struct RunState {
    /// Arguments of the request. They point into Lua strings or `scratch`.
    request: Vec<*const [u8]>,
    /// Bytes of the request that belong to no Lua string.
    pub(crate) scratch: Vec<u8>,
    /// The reply to [`ScriptRequest::Call`].
    pub(crate) reply: Vec<u8>,
    /// The protocol of replies to the script, set by `redis.setresp`.
    pub(crate) proto: Proto,
    /// The protocol of the client, and the script's reply in it.
    pub(crate) client: Proto,
    pub(crate) output: Vec<u8>,
    /// Error codes in `output` that are not yet counted in `errorstats`.
    pub(crate) errors: Vec<Vec<u8>>,
    /// The flags set by `redis.set_repl`.
    pub(crate) repl: u8,
    pub(crate) random: Lrand48,
    /// Functions registered by the library that is being loaded.
    pub(crate) registered: Vec<Registered>,
    pub(crate) registering: bool,
    /// The debugging session of this run, if any.
    pub(crate) debugger: Option<Box<Debugger>>,
    pub(crate) killed: bool,
    pub(crate) purpose: Purpose,
}

impl RunState {
    /// Returns the arguments of the request, and the emptied buffer for the reply.
    pub(crate) fn request(&mut self) -> (&[&[u8]], &mut Vec<u8>) {
        self.reply.clear();
        // SAFETY: by the module's invariant the arguments are alive, and resuming needs the handle.
        (unsafe { as_slices(&self.request) }, &mut self.reply)
    }

    /// Makes the values on the stack the arguments of the request. Numbers are formatted as in replies.
    fn take_arguments(&mut self, stack: &Stack) -> Result<(), LuaError> {
        let count = stack.top();
        if count == 0 {
            return Err(LuaError::Table("Please specify at least one argument for this call".into()));
        }
        self.scratch.clear();
        for i in 1..=count {
            let argument = match stack.kind(i) {
                Kind::String => stack.bytes(i).unwrap_or_default(),
                Kind::Number => {
                    // Reserve space for all numbers now: growing the buffer would move those that the request
                    // refers to.
                    if self.scratch.is_empty() {
                        self.scratch.reserve(double::MAX_LEN * (count - i + 1) as usize);
                    }
                    let start = self.scratch.len();
                    print_number(stack.number(i).unwrap_or_default(), &mut self.scratch);
                    &self.scratch[start..]
                }
                _ => {
                    self.request.clear();
                    return Err(LuaError::Table("Command arguments must be strings or integers".into()));
                }
            };
            self.request.push(argument);
        }
        Ok(())
    }
}

/// # Safety
/// The bytes stay alive and unchanged while the result is used.
unsafe fn as_slices(arguments: &[*const [u8]]) -> &[&[u8]] {
    // SAFETY: pointers and references have the same layout; the caller guarantees the rest.
    unsafe { std::slice::from_raw_parts(arguments.as_ptr().cast(), arguments.len()) }
}

/// Appends at most [`double::MAX_LEN`] bytes.
fn print_number(n: f64, out: &mut Vec<u8>) {
    if n.is_nan() {
        out.extend_from_slice(if n.is_sign_negative() { b"-nan" } else { b"nan" });
    } else if n == 0.0 {
        out.push(b'0');
    } else {
        out.extend_from_slice(double::format(n).as_bytes());
    }
}

/// The user data of the state's allocator, through which functions called by Lua reach this crate's data.
pub(crate) struct Shared {
    memory: Memory,
    /// Null outside of a run.
    yielder: Cell<*const Yielder<ScriptResponse, ScriptRequest>>,
    run_state: UnsafeCell<RunState>,
}

impl Shared {
    pub(crate) fn new(purpose: Purpose) -> Shared {
        Shared {
            memory: Memory::default(),
            yielder: Cell::new(ptr::null()),
            run_state: UnsafeCell::new(RunState {
                request: Vec::new(),
                scratch: Vec::new(),
                reply: Vec::new(),
                proto: Proto::Resp2,
                client: Proto::Resp2,
                output: Vec::new(),
                errors: Vec::new(),
                repl: REPL_ALL,
                random: Lrand48::default(),
                registered: Vec::new(),
                registering: false,
                debugger: None,
                killed: false,
                purpose,
            }),
        }
    }
}

impl Lua {
    /// The data of the run, for reading.
    pub(crate) fn run_state_ref(&self) -> &RunState {
        // SAFETY: see the module's invariants.
        unsafe { &*self.shared().run_state.get() }
    }

    /// The data of the run.
    pub(crate) fn run_state(&mut self) -> &mut RunState {
        self.split().1
    }

    /// Returns the stack and the data of the run, for using both at once.
    pub(crate) fn split(&mut self) -> (&mut Stack, &mut RunState) {
        let run_state = self.shared().run_state.get();
        // SAFETY: see the module's invariants; the data cannot be reached through a `Stack`.
        (self, unsafe { &mut *run_state })
    }

    /// Calls `run`, during which requests suspend through `yielder`.
    ///
    /// # Safety
    /// This is called on the coroutine of `yielder`. Until it returns, no other stack sends a request.
    pub(crate) unsafe fn with_yielder<T>(
        &mut self,
        yielder: &Yielder<ScriptResponse, ScriptRequest>,
        run: impl FnOnce(&mut Lua) -> T,
    ) -> T {
        self.shared().yielder.set(yielder);
        let result = run(self);
        self.shared().yielder.set(ptr::null());
        result
    }

    /// Suspends the script and returns the response. Outside of a run it returns [`ScriptResponse::Continue`] at once.
    pub(crate) fn ask(&mut self, ask: ScriptRequest) -> ScriptResponse {
        // SAFETY: the yielder belongs to the running coroutine, or is null.
        match unsafe { self.shared().yielder.get().as_ref() } {
            Some(yielder) => yielder.suspend(ask),
            None => ScriptResponse::Continue,
        }
    }

    /// Like [`Lua::ask`], with the values on the stack as arguments. Fails unless they are strings or numbers.
    pub(crate) fn ask_with_stack(&mut self, ask: ScriptRequest) -> Result<ScriptResponse, LuaError> {
        let (stack, state) = self.split();
        state.take_arguments(stack)?;
        if let (ScriptRequest::Call, Some(debugger)) = (ask, &mut state.debugger) {
            // SAFETY: the stack and `scratch` have not changed since the arguments were taken.
            debugger.report_call(unsafe { as_slices(&state.request) });
        }
        let response = self.ask(ask);
        self.run_state().request.clear();
        Ok(response)
    }

    /// Like [`Lua::ask`], with the arguments that `divide` returns for the bytes in `scratch`.
    pub(crate) fn ask_with_scratch<const N: usize>(
        &mut self,
        ask: ScriptRequest,
        divide: fn(&[u8]) -> [&[u8]; N],
    ) {
        let state = self.run_state();
        state.request.extend(divide(&state.scratch).map(ptr::from_ref));
        self.ask(ask);
        self.run_state().request.clear();
    }

    /// Returns the error to raise if the script was killed. Functions that could keep it running check this
    /// first.
    pub(crate) fn killed(&self) -> Result<(), LuaError> {
        let run_state = self.run_state_ref();
        if run_state.killed { Err(LuaError::Table(killed_text(run_state.purpose).into())) } else { Ok(()) }
    }
}

pub(crate) fn killed_text(purpose: Purpose) -> &'static str {
    match purpose {
        Purpose::Scripts => "Script killed by user with SCRIPT KILL.",
        Purpose::Functions => "Script killed by user with FUNCTION KILL.",
    }
}

impl AsRef<Memory> for Shared {
    fn as_ref(&self) -> &Memory {
        &self.memory
    }
}
