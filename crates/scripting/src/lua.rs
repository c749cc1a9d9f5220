//! Methods around Lua 5.1's C API, as far as this crate needs it.
//!
//! The rules that the `unsafe` code relies on:
//! - A Lua error unwinds C and Rust frames with `longjmp`, so no frame in its way may hold a value that needs
//!   dropping. Functions of this crate return their error instead ([`LuaError`]); [`enter`] raises it when
//!   nothing is left to drop. The methods of [`Lua`] use only API functions that raise no error except out of
//!   memory, and the allocator (`memory`) never fails while functions of this crate run. It enforces its
//!   limit only while Lua itself runs.
//! - Each running function has one handle, [`Lua`], which cannot be copied. The bytes of a string are borrowed
//!   from it, and every method that can remove a value from the stack, run a script's code or suspend borrows
//!   it mutably. So the garbage collector cannot free a string that is in use.
//! - Indices refer to the frame of the running function: arguments, pushed values, upvalues. Lua guarantees
//!   twenty free slots beyond the arguments; [`Stack::ensure`] requests more.
//!
//! The compiler does not enforce the last rule, nor the type that a method expects at an index, so neither
//! handle may leave this crate. Debug builds of Lua assert both (`LUA_USE_APICHECK`).
#![allow(unsafe_code)]

use crate::memory::Memory;
use crate::shared::Shared;
use mlua_sys as sys;
use std::borrow::Cow;
use std::ffi::{c_int, c_void};
use std::ops::{Deref, DerefMut};

/// A thread of a Lua state, as seen by the running function: its [`Stack`], calls of other functions, and the
/// data of the run (see `shared`).
pub(crate) struct Lua(Stack);

/// The stack frame of the running function. Its methods neither run a script's code nor suspend.
pub(crate) struct Stack {
    raw: *mut sys::lua_State,
    shared: *const Shared,
}

impl Deref for Lua {
    type Target = Stack;

    fn deref(&self) -> &Stack {
        &self.0
    }
}

impl DerefMut for Lua {
    fn deref_mut(&mut self) -> &mut Stack {
        &mut self.0
    }
}

/// The type of a value.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Kind {
    None,
    Nil,
    Boolean,
    LightUserdata,
    Number,
    String,
    Table,
    Function,
    Userdata,
    Thread,
}

impl Kind {
    /// The type name in error messages.
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Kind::None => "no value",
            Kind::Nil => "nil",
            Kind::Boolean => "boolean",
            Kind::LightUserdata | Kind::Userdata => "userdata",
            Kind::Number => "number",
            Kind::String => "string",
            Kind::Table => "table",
            Kind::Function => "function",
            Kind::Thread => "thread",
        }
    }
}

/// An error that a function of this crate raises.
#[derive(Debug)]
pub(crate) enum LuaError {
    /// A string with the caller's position: `user_script:1: text`.
    At(Cow<'static, str>),
    /// A string without position.
    Bare(Cow<'static, str>),
    /// A table `{err = "ERR text"}`, like the functions of `redis`.
    Table(Cow<'static, str>),
    /// An argument error: `bad argument #1 to 'name' (text)`.
    Argument(c_int, Cow<'static, str>),
    /// The value on top of the stack.
    Top,
}

/// The number of results on top of the stack, or an error.
pub(crate) type LuaResult = Result<c_int, LuaError>;

/// The pseudo-index of an upvalue.
pub(crate) const fn upvalue(i: c_int) -> c_int {
    sys::lua_upvalueindex(i)
}

/// Maximum code size in bytes: the lexer counts in a C `int`.
const MAX_CODE_BYTES: usize = 512 << 20;

/// The registry table, which scripts cannot reach.
pub(crate) const REGISTRY: c_int = sys::LUA_REGISTRYINDEX;
/// The globals table of the running thread.
pub(crate) const GLOBALS: c_int = sys::LUA_GLOBALSINDEX;

/// The C function that calls `F`. Raises its error once nothing is left to drop.
///
/// # Safety
/// Only Lua calls it, after [`Stack::push_function`] has pushed it.
unsafe extern "C-unwind" fn enter<F: Fn(&mut Lua) -> LuaResult + Copy>(raw: *mut sys::lua_State) -> c_int {
    const { assert!(size_of::<F>() == 0, "a function without captures") };
    // SAFETY: `F` has no captures, so it has no data to read.
    let function: F = unsafe { std::ptr::NonNull::dangling().read() };
    // SAFETY: Lua passes its running thread; the handles of outer frames are borrowed by their calls.
    let lua = &mut unsafe { Lua::from_raw(raw) };
    lua.memory().set_enforced(false);
    let argument = match function(lua) {
        Ok(results) => {
            lua.memory().set_enforced(true);
            return results;
        }
        Err(raise) => lua.push_raise(raise),
    };
    lua.memory().set_enforced(true);
    // SAFETY: the error is on top of the stack, and this frame holds nothing that needs dropping.
    unsafe {
        if argument > 0 {
            sys::luaL_argerror(raw, argument, sys::lua_tostring(raw, -1));
        }
        sys::lua_error(raw)
    }
}

/// The C function that lets `F` check or replace the arguments, then calls the wrapped function (upvalue 1) in the same
/// frame.
///
/// # Safety
/// Only Lua calls it, after [`Stack::push_wrapped`] has pushed it.
unsafe extern "C-unwind" fn enter_wrapped<F: Fn(&mut Lua) -> Result<(), LuaError> + Copy>(
    raw: *mut sys::lua_State,
) -> c_int {
    const { assert!(size_of::<F>() == 0, "a function without captures") };
    // SAFETY: as in `enter`.
    let check: F = unsafe { std::ptr::NonNull::dangling().read() };
    // SAFETY: Lua passes its running thread; the handles of outer frames are borrowed by their calls.
    let lua = &mut unsafe { Lua::from_raw(raw) };
    lua.memory().set_enforced(false);
    if let Err(raise) = check(lua) {
        lua.push_raise(raise);
        lua.memory().set_enforced(true);
        // SAFETY: the error is on top of the stack, and nothing is left to drop.
        unsafe { sys::lua_error(raw) }
    }
    lua.memory().set_enforced(true);
    match lua.c_function(upvalue(1)) {
        // SAFETY: a C function of this state that uses no upvalues; nothing is left to drop.
        Some(function) => unsafe { function(raw) },
        None => 0,
    }
}

impl Lua {
    /// Returns a handle for the running function of a thread.
    ///
    /// # Safety
    /// The allocator of the thread's state has a [`Shared`] as user data, and both outlive the handle. While
    /// the handle is used, nothing borrowed from another handle of the state is in use.
    pub(crate) unsafe fn from_raw(raw: *mut sys::lua_State) -> Lua {
        let mut shared = std::ptr::null_mut();
        // SAFETY: the state is alive.
        unsafe { sys::lua_getallocf(raw, &mut shared) };
        Lua(Stack { raw, shared: shared.cast() })
    }

    /// Pushes the value to raise. Returns the number of the invalid argument, or 0.
    fn push_raise(&mut self, raise: LuaError) -> c_int {
        // Make room for the message even if the function has filled its stack.
        if !matches!(raise, LuaError::Top) {
            let kept = self.top().min(sys::LUA_MINSTACK - 5);
            self.set_top(kept);
        }
        match raise {
            LuaError::At(text) => {
                // SAFETY: pushes one string.
                unsafe { sys::luaL_where(self.raw, 1) };
                self.push_bytes(text.as_bytes());
                // SAFETY: two strings are on top.
                unsafe { sys::lua_concat(self.raw, 2) };
            }
            LuaError::Bare(text) => self.push_bytes(text.as_bytes()),
            LuaError::Table(text) => self.push_error_table(&text),
            LuaError::Argument(argument, text) => {
                self.push_bytes(text.as_bytes());
                self.push_bytes(b"\0");
                // SAFETY: two strings are on top. The zero byte ends the C string; one inside the text only
                // shortens the message.
                unsafe { sys::lua_concat(self.raw, 2) };
                return argument;
            }
            LuaError::Top => {}
        }
        0
    }

    /// Pushes `{err = "ERR text"}`. A text that begins with `-` includes its own error code.
    pub(crate) fn push_error_table(&mut self, text: &str) {
        self.run_state().report_error(&[text.as_bytes()]);
        self.push_table(0, 1);
        let text = match text.strip_prefix('-') {
            Some(coded) => Cow::Borrowed(coded),
            None => Cow::Owned(format!("ERR {text}")),
        };
        self.push_bytes(text.as_bytes());
        self.set_field(-2, "err");
    }

    /// Pops a function and its arguments and calls it. Returns `false`, with the error on top, if it fails.
    pub(crate) fn call(&mut self, arguments: c_int, results: c_int) -> bool {
        // SAFETY: a function and its arguments are on top; the protected call catches errors.
        self.as_lua(|| unsafe { sys::lua_pcall(self.raw, arguments, results, 0) == sys::LUA_OK })
    }

    /// Like [`Lua::call`], with an error handler at the index `handler`.
    pub(crate) fn call_handled(&mut self, arguments: c_int, results: c_int, handler: c_int) -> bool {
        // SAFETY: as in `call`, and a function at `handler`.
        self.as_lua(|| unsafe { sys::lua_pcall(self.raw, arguments, results, handler) == sys::LUA_OK })
    }

    /// Calls a function for one result.
    ///
    /// # Safety
    /// Lua has called the caller, which holds nothing that needs dropping: errors also unwind its frame.
    pub(crate) unsafe fn call_unprotected(&mut self, arguments: c_int) {
        // SAFETY: a function and its arguments are on top; the caller holds nothing that needs dropping.
        self.as_lua(|| unsafe { sys::lua_call(self.raw, arguments, 1) });
    }

    /// Adds Lua's own base, table, string and math libraries to the globals.
    pub(crate) fn open_libraries(&mut self) {
        let openers: [(&str, sys::lua_CFunction); 4] = [
            ("", sys::luaopen_base),
            ("table", sys::luaopen_table),
            ("string", sys::luaopen_string),
            ("math", sys::luaopen_math),
        ];
        for (name, open) in openers {
            // SAFETY: the stack has a free slot, and these functions have no upvalues.
            unsafe { sys::lua_pushcclosure(self.raw, open, 0) };
            self.push_bytes(name.as_bytes());
            self.call(1, 0);
        }
    }
}

impl Stack {
    pub(crate) fn raw(&self) -> *mut sys::lua_State {
        self.raw
    }

    pub(crate) fn shared(&self) -> &Shared {
        // SAFETY: it outlives the handle, see `Lua::from_raw`.
        unsafe { &*self.shared }
    }

    /// Memory use and limit of the state.
    pub(crate) fn memory(&self) -> &Memory {
        self.shared().as_ref()
    }

    pub(crate) fn top(&self) -> c_int {
        // SAFETY: the state is alive.
        unsafe { sys::lua_gettop(self.raw) }
    }

    pub(crate) fn set_top(&mut self, index: c_int) {
        // SAFETY: callers pass an index within the frame.
        unsafe { sys::lua_settop(self.raw, index) }
    }

    pub(crate) fn pop(&mut self, n: c_int) {
        self.set_top(-n - 1);
    }

    /// Reserves stack slots for `n` more values. Returns `false` at the stack limit.
    #[must_use]
    pub(crate) fn ensure(&self, n: c_int) -> bool {
        // SAFETY: the state is alive.
        unsafe { sys::lua_checkstack(self.raw, n) != 0 }
    }

    pub(crate) fn push_copy(&self, index: c_int) {
        // SAFETY: a valid index.
        unsafe { sys::lua_pushvalue(self.raw, index) }
    }

    pub(crate) fn remove(&mut self, index: c_int) {
        // SAFETY: a valid index that is no pseudo-index.
        unsafe { sys::lua_remove(self.raw, index) }
    }

    pub(crate) fn insert(&mut self, index: c_int) {
        // SAFETY: a valid index that is no pseudo-index.
        unsafe { sys::lua_insert(self.raw, index) }
    }

    pub(crate) fn replace(&mut self, index: c_int) {
        // SAFETY: a valid index, and a value on top.
        unsafe { sys::lua_replace(self.raw, index) }
    }

    pub(crate) fn kind(&self, index: c_int) -> Kind {
        // SAFETY: an acceptable index.
        match unsafe { sys::lua_type(self.raw, index) } {
            sys::LUA_TNIL => Kind::Nil,
            sys::LUA_TBOOLEAN => Kind::Boolean,
            sys::LUA_TLIGHTUSERDATA => Kind::LightUserdata,
            sys::LUA_TNUMBER => Kind::Number,
            sys::LUA_TSTRING => Kind::String,
            sys::LUA_TTABLE => Kind::Table,
            sys::LUA_TFUNCTION => Kind::Function,
            sys::LUA_TUSERDATA => Kind::Userdata,
            sys::LUA_TTHREAD => Kind::Thread,
            _ => Kind::None,
        }
    }

    pub(crate) fn boolean(&self, index: c_int) -> bool {
        // SAFETY: an acceptable index.
        unsafe { sys::lua_toboolean(self.raw, index) != 0 }
    }

    /// The number at `index`, or a string there converted to a number.
    pub(crate) fn number(&self, index: c_int) -> Option<f64> {
        // SAFETY: acceptable indices.
        unsafe { (sys::lua_isnumber(self.raw, index) != 0).then(|| sys::lua_tonumber(self.raw, index)) }
    }

    /// The bytes of the string at `index`; `None` for other types.
    pub(crate) fn bytes(&self, index: c_int) -> Option<&[u8]> {
        if self.kind(index) != Kind::String {
            return None;
        }
        let mut len = 0;
        // SAFETY: the bytes stay in place while the string is on the stack, and removing it needs `&mut self`.
        unsafe {
            let start = sys::lua_tolstring(self.raw, index, &mut len);
            Some(std::slice::from_raw_parts(start.cast(), len))
        }
    }

    /// The bytes of the string at `index`. A number there is converted to a string in place.
    pub(crate) fn text(&self, index: c_int) -> Option<&[u8]> {
        if self.kind(index) == Kind::Number {
            // SAFETY: an acceptable index; converts in place.
            unsafe { sys::lua_tolstring(self.raw, index, std::ptr::null_mut()) };
        }
        self.bytes(index)
    }

    /// The identity of the table, function or other object at `index`.
    pub(crate) fn address(&self, index: c_int) -> *const c_void {
        // SAFETY: an acceptable index.
        unsafe { sys::lua_topointer(self.raw, index) }
    }

    pub(crate) fn push_nil(&self) {
        // SAFETY: the stack has a free slot.
        unsafe { sys::lua_pushnil(self.raw) }
    }

    pub(crate) fn push_bool(&self, b: bool) {
        // SAFETY: the stack has a free slot.
        unsafe { sys::lua_pushboolean(self.raw, c_int::from(b)) }
    }

    pub(crate) fn push_number(&self, n: f64) {
        // SAFETY: the stack has a free slot.
        unsafe { sys::lua_pushnumber(self.raw, n) }
    }

    pub(crate) fn push_bytes(&self, bytes: &[u8]) {
        // SAFETY: the stack has a free slot; the bytes are copied.
        unsafe { sys::lua_pushlstring_(self.raw, bytes.as_ptr().cast(), bytes.len()) }
    }

    /// Pushes a light userdata that is only compared, never dereferenced.
    pub(crate) fn push_mark(&self, mark: *const c_void) {
        // SAFETY: the stack has a free slot; the pointer is never dereferenced.
        unsafe { sys::lua_pushlightuserdata(self.raw, mark.cast_mut()) }
    }

    /// Pushes an empty table with preallocated space.
    pub(crate) fn push_table(&self, elements: usize, fields: usize) {
        let bound = |n: usize| n.min(1 << 20) as c_int;
        // SAFETY: the stack has a free slot.
        unsafe { sys::lua_createtable(self.raw, bound(elements), bound(fields)) }
    }

    /// Pops `upvalues` values and pushes a function with them as upvalues.
    pub(crate) fn push_function<F: Fn(&mut Lua) -> LuaResult + Copy>(&mut self, _: F, upvalues: c_int) {
        // SAFETY: the popped upvalues or a free slot make room; `enter` has the required signature.
        unsafe { sys::lua_pushcclosure(self.raw, enter::<F>, upvalues) }
    }

    /// Replaces the library function on top of the stack, which must have no upvalues, by one that first
    /// checks the arguments with `F`.
    pub(crate) fn push_wrapped<F: Fn(&mut Lua) -> Result<(), LuaError> + Copy>(&mut self, _: F) {
        // SAFETY: the function on top becomes the upvalue.
        unsafe { sys::lua_pushcclosure(self.raw, enter_wrapped::<F>, 1) }
    }

    pub(crate) fn raw_get(&mut self, table: c_int) {
        // SAFETY: a table at the index, the key on top.
        unsafe { sys::lua_rawget_(self.raw, table) }
    }

    pub(crate) fn raw_get_at(&self, table: c_int, i: usize) {
        // SAFETY: a table at the index. A table has fewer elements than an `int` counts.
        unsafe { sys::lua_rawgeti_(self.raw, table, c_int::try_from(i).unwrap_or(c_int::MAX)) }
    }

    /// Like [`Stack::raw_get_at`], also for zero and negative indices.
    pub(crate) fn raw_get_int(&self, table: c_int, i: c_int) {
        // SAFETY: a table at the index.
        unsafe { sys::lua_rawgeti_(self.raw, table, i) }
    }

    /// Pops a value and its key and sets the field.
    pub(crate) fn raw_set(&mut self, table: c_int) {
        // SAFETY: a table at the index, a key that is neither nil nor NaN and a value on top.
        unsafe { sys::lua_rawset(self.raw, table) }
    }

    pub(crate) fn raw_set_at(&mut self, table: c_int, i: usize) {
        // SAFETY: a table at the index, a value on top.
        unsafe { sys::lua_rawseti_(self.raw, table, c_int::try_from(i).unwrap_or(c_int::MAX)) }
    }

    /// Pushes the field `name` of the table at `table`, without metamethods.
    pub(crate) fn field(&mut self, table: c_int, name: &str) {
        let table = self.absolute(table);
        self.push_bytes(name.as_bytes());
        self.raw_get(table);
    }

    /// Pops a value and sets it as the field `name`, without metamethods.
    pub(crate) fn set_field(&mut self, table: c_int, name: &str) {
        let table = self.absolute(table);
        self.push_bytes(name.as_bytes());
        self.insert(-2);
        self.raw_set(table);
    }

    /// Converts an index relative to the top into an absolute one.
    pub(crate) fn absolute(&self, index: c_int) -> c_int {
        if index < 0 && index > REGISTRY { self.top() + index + 1 } else { index }
    }

    /// Pops a key and pushes the next key and its value. At the end it pushes nothing and returns `false`.
    /// The table must not get new keys during an iteration.
    pub(crate) fn next(&mut self, table: c_int) -> bool {
        // SAFETY: a table at the index, nil or one of its keys on top.
        unsafe { sys::lua_next(self.raw, table) != 0 }
    }

    /// The length operator `#`, without metamethods.
    pub(crate) fn len(&self, index: c_int) -> usize {
        // SAFETY: an acceptable index.
        unsafe { sys::lua_objlen(self.raw, index) }
    }

    /// Pushes the metatable of the value at `index`. Returns `false` if it has none.
    pub(crate) fn push_metatable(&self, index: c_int) -> bool {
        // SAFETY: an acceptable index.
        unsafe { sys::lua_getmetatable(self.raw, index) != 0 }
    }

    /// Pops a table and sets it as the metatable of the value at `index`.
    pub(crate) fn set_metatable(&mut self, index: c_int) {
        // SAFETY: a valid index, a table on top.
        unsafe { sys::lua_setmetatable(self.raw, index) };
    }

    /// The C function at `index`, for calling a wrapped function directly.
    fn c_function(&self, index: c_int) -> Option<sys::lua_CFunction> {
        // SAFETY: an acceptable index.
        unsafe { sys::lua_tocfunction(self.raw, index) }
    }

    /// Runs Lua code. Allocations may fail in it, since its errors unwind no frame of this crate that holds
    /// something to drop.
    fn as_lua<T>(&self, run: impl FnOnce() -> T) -> T {
        let before = self.memory().set_enforced(true);
        let result = run();
        self.memory().set_enforced(before);
        result
    }

    /// Compiles source code. Pushes the function, or an error message and returns `false`. Rejects bytecode.
    pub(crate) fn compile(&self, code: &[u8], name: &str) -> bool {
        if code.starts_with(b"\x1b") {
            // Bytecode begins with this byte. Returns the error that the lexer gives for a control character.
            self.compile(b"\x01", name);
            let message =
                String::from_utf8_lossy(self.bytes(-1).unwrap_or_default()).replace("char(1)", "char(27)");
            // SAFETY: removes the message pushed above, which is no longer borrowed.
            unsafe { sys::lua_pop(self.raw, 1) };
            self.push_bytes(message.as_bytes());
            return false;
        }
        if code.len() > MAX_CODE_BYTES {
            self.push_bytes(b"chunk is too long");
            return false;
        }
        let mut name: Vec<u8> = name.bytes().filter(|&b| b != 0).collect();
        // The parser does not anchor the chunk name, so the garbage collector could free it. This copy is the
        // same interned string.
        self.push_bytes(&name);
        name.push(0);
        // SAFETY: the parser runs protected; its errors unwind no frame of this crate.
        let status = self.as_lua(|| unsafe {
            sys::luaL_loadbuffer(self.raw, code.as_ptr().cast(), code.len(), name.as_ptr().cast())
        });
        // SAFETY: removes the copy of the name, which is not borrowed.
        unsafe { sys::lua_remove(self.raw, -2) };
        status == sys::LUA_OK
    }

    /// Runs a full garbage collection.
    pub(crate) fn collect(&self) {
        // SAFETY: the state is alive; there are no finalizers that could raise an error.
        unsafe { sys::lua_gc(self.raw, sys::LUA_GCCOLLECT, 0) };
    }

    /// Pops a value and stores it in the registry. Returns its reference.
    pub(crate) fn keep(&mut self) -> c_int {
        // SAFETY: a value on top.
        unsafe { sys::luaL_ref(self.raw, REGISTRY) }
    }

    /// Removes a value from the registry.
    pub(crate) fn forget(&self, kept: c_int) {
        // SAFETY: the number came from `keep`.
        unsafe { sys::luaL_unref(self.raw, REGISTRY, kept) }
    }

    /// The source and current line of the function at `level` of the call stack; `None` for C functions.
    pub(crate) fn position(&self, level: c_int) -> Option<(Vec<u8>, c_int)> {
        // SAFETY: Lua fills `ar` before it is read. Its strings live as long as the function.
        unsafe {
            let mut ar: sys::lua_Debug = std::mem::zeroed();
            if sys::lua_getstack(self.raw, level, &mut ar) == 0
                || sys::lua_getinfo(self.raw, c"nSl".as_ptr(), &mut ar) == 0
            {
                return None;
            }
            let what = std::ffi::CStr::from_ptr(ar.what).to_bytes();
            let source = std::ffi::CStr::from_ptr(ar.source).to_bytes().to_vec();
            (what != b"C").then_some((source, ar.currentline))
        }
    }
}

/// Argument checks with Lua's error messages.
impl Stack {
    /// A string, or a number converted to one.
    pub(crate) fn check_text(&self, argument: c_int) -> Result<&[u8], LuaError> {
        self.text(argument).ok_or_else(|| self.expected(argument, "string"))
    }

    /// Like [`Stack::check_text`], for a function that changes the stack while it reads the bytes.
    ///
    /// # Safety
    /// The argument stays on the stack during `'a`.
    pub(crate) unsafe fn check_text_unbound<'a>(&self, argument: c_int) -> Result<&'a [u8], LuaError> {
        let text = std::ptr::from_ref(self.check_text(argument)?);
        // SAFETY: the bytes stay in place while the string is on the stack.
        Ok(unsafe { &*text })
    }

    /// A number, or a string converted to one.
    pub(crate) fn check_number(&self, argument: c_int) -> Result<f64, LuaError> {
        self.number(argument).ok_or_else(|| self.expected(argument, "number"))
    }

    /// A number truncated to an integer, as C does on x86-64.
    pub(crate) fn check_integer(&self, argument: c_int) -> Result<i64, LuaError> {
        self.check_number(argument).map(to_integer)
    }

    pub(crate) fn check_table(&self, argument: c_int) -> Result<(), LuaError> {
        if self.kind(argument) == Kind::Table { Ok(()) } else { Err(self.expected(argument, "table")) }
    }

    /// `string expected, got table`
    pub(crate) fn expected(&self, argument: c_int, what: &str) -> LuaError {
        LuaError::Argument(argument, format!("{what} expected, got {}", self.kind(argument).name()).into())
    }
}

/// Converts a number to a 64-bit integer, as C does on x86-64: out of range becomes the minimum.
pub(crate) fn to_integer(n: f64) -> i64 {
    const TWO_POW_63: f64 = 9_223_372_036_854_775_808.0;
    if (-TWO_POW_63..TWO_POW_63).contains(&n) { n as i64 } else { i64::MIN }
}
