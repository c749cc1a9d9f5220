//! The globals of scripts. They are read-only and give no access to the system.
//!
//! Lua 5.1 has no read-only tables, so scripts get an empty proxy table whose metatable reads from the real
//! one and rejects writes. Functions that bypass metatables (`next`, `rawget`, `rawset`, `getmetatable`,
//! `setmetatable`, `table.insert`) are wrapped to handle proxies. So a script cannot change anything for the
//! next one.

use crate::api;
use crate::engine::{Purpose, Versions, handle_error, set_globals};
use crate::libs;
use crate::lua::{GLOBALS, Kind, Lua, LuaError, LuaResult, Stack, upvalue};
use mlua_sys as sys;
use std::ffi::{c_int, c_void};

/// Stack index of the real globals, in every state.
pub(crate) const REAL_GLOBALS: c_int = 1;
/// Stack index of the error handler.
pub(crate) const ERROR_HANDLER: c_int = 2;
/// Stack index of the metatable that leads from the globals' proxy to the real globals.
const GLOBALS_METATABLE: c_int = 3;
/// Stack index of the globals of a library that is being loaded.
const LIBRARY_GLOBALS: c_int = 4;
/// Number of stack slots that are in use for the life of the state.
pub(crate) const FIXED: c_int = 4;

/// Functions of Lua's base library that scripts can use.
const BASE: [&str; 21] = [
    "assert",
    "collectgarbage",
    "error",
    "gcinfo",
    "getmetatable",
    "ipairs",
    "load",
    "loadstring",
    "next",
    "pairs",
    "pcall",
    "rawequal",
    "rawget",
    "rawset",
    "select",
    "setmetatable",
    "tonumber",
    "tostring",
    "type",
    "unpack",
    "xpcall",
];

/// Messages that Lua creates where it cannot raise an error. If the memory limit refused such a string, Lua
/// would end the process. They are kept in the registry, so that Lua finds them interned and allocates nothing.
const UNPROTECTED_MESSAGES: [&str; 3] =
    ["C stack overflow", "cannot resume non-suspended coroutine", "error in error handling"];

/// The key under which the metatable of a proxy stores the real table. Only its address is used.
static MARK: u8 = 0;

fn mark() -> *const c_void {
    (&raw const MARK).cast()
}

/// Sets up a new state.
pub(crate) fn set_up(lua: &mut Lua, purpose: Purpose, versions: Versions) {
    lua.push_table(0, 64);
    lua.push_function(handle_error, 0);
    lua.push_table(0, 8);
    lua.push_table(0, 4);
    debug_assert_eq!(lua.top(), FIXED);
    for message in UNPROTECTED_MESSAGES {
        lua.push_bytes(message.as_bytes());
        lua.keep();
    }
    lua.open_libraries();
    for name in BASE {
        copy_global(lua, name);
    }
    lua.push_bytes(b"Lua 5.1");
    lua.set_field(REAL_GLOBALS, "_VERSION");
    wrap_base(lua);
    fill_math(lua);
    wrap_strings(lua);
    for library in ["math", "string", "table", "coroutine"] {
        lua.push_bytes(library.as_bytes());
        lua.raw_get(GLOBALS);
        if library == "table" {
            wrap(
                lua,
                "insert",
                |lua| if is_read_only(lua, 1) { Err(bare_read_only_error()) } else { Ok(()) },
            );
        }
        set_read_only_global(lua, library);
    }
    lua.push_table(0, 1);
    function(lua, "clock", api::clock);
    set_read_only_global(lua, "os");
    libs::bit::push(lua);
    set_read_only_global(lua, "bit");
    libs::json::push(lua);
    set_read_only_global(lua, "cjson");
    libs::msgpack::push(lua);
    set_read_only_global(lua, "cmsgpack");
    libs::pack::push(lua);
    set_read_only_global(lua, "struct");
    push_api(lua, purpose, versions);
    protect(lua);
    lua.push_copy(-1);
    lua.set_field(REAL_GLOBALS, "redis");
    lua.set_field(REAL_GLOBALS, "server");
    if purpose == Purpose::Scripts {
        for name in ["__redis__err__handler", "__server__err__handler"] {
            lua.push_copy(ERROR_HANDLER);
            lua.set_field(REAL_GLOBALS, name);
        }
    }
    fill_library_globals(lua, versions);
    protect_globals(lua);
    lua.set_top(FIXED);
}

/// Selects the globals: while a library is loaded, it can do little more than register functions.
pub(crate) fn show_library_globals(lua: &mut Lua, on: bool) {
    lua.push_copy(if on { LIBRARY_GLOBALS } else { REAL_GLOBALS });
    lua.set_field(GLOBALS_METATABLE, "__index");
}

fn copy_global(lua: &mut Lua, name: &str) {
    lua.push_bytes(name.as_bytes());
    lua.raw_get(GLOBALS);
    lua.set_field(REAL_GLOBALS, name);
}

/// Pops a table and makes it a read-only global.
fn set_read_only_global(lua: &mut Lua, name: &str) {
    protect(lua);
    lua.set_field(REAL_GLOBALS, name);
}

fn function<F: Fn(&mut Lua) -> LuaResult + Copy>(lua: &mut Lua, name: &str, f: F) {
    lua.push_function(f, 0);
    lua.set_field(-2, name);
}

/// Replaces the table on top of the stack by a read-only proxy.
fn protect(lua: &mut Lua) {
    lua.push_table(0, 0);
    lua.push_table(0, 4);
    lua.push_copy(-3);
    lua.set_field(-2, "__index");
    lua.push_function(|_| Err(read_only_error()), 0);
    lua.set_field(-2, "__newindex");
    lua.push_mark(mark());
    lua.push_copy(-4);
    lua.raw_set(-3);
    lua.set_metatable(-2);
    lua.remove(-2);
}

/// Creates the proxy for the globals. Reading an undefined global is an error.
fn protect_globals(lua: &mut Lua) {
    reject_undefined(lua, REAL_GLOBALS);
    lua.push_table(0, 0);
    let metatable = GLOBALS_METATABLE;
    show_library_globals(lua, false);
    lua.push_function(|_| Err(read_only_error()), 0);
    lua.set_field(metatable, "__newindex");
    lua.push_mark(mark());
    lua.push_copy(REAL_GLOBALS);
    lua.raw_set(metatable);
    // The result of `getmetatable(_G)`.
    lua.push_table(0, 1);
    lua.push_function(absent, 0);
    lua.set_field(-2, "__index");
    protect(lua);
    lua.set_field(metatable, "__metatable");
    lua.push_copy(metatable);
    lua.set_metatable(-2);
    lua.push_copy(-1);
    lua.set_field(REAL_GLOBALS, "_G");
    set_globals(lua);
}

fn reject_undefined(lua: &mut Lua, table: c_int) {
    let table = lua.absolute(table);
    lua.push_table(0, 1);
    lua.push_function(absent, 0);
    lua.set_field(-2, "__index");
    lua.set_metatable(table);
}

fn absent(lua: &mut Lua) -> LuaResult {
    let name = String::from_utf8_lossy(lua.text(2).unwrap_or_default()).into_owned();
    Err(LuaError::At(format!("Script attempted to access nonexistent global variable '{name}'").into()))
}

fn read_only_error() -> LuaError {
    LuaError::At("Attempt to modify a readonly table".into())
}

fn bare_read_only_error() -> LuaError {
    LuaError::Bare("Attempt to modify a readonly table".into())
}

/// Pushes the real table of the proxy at `index`. Returns `false`, with nothing pushed, if it is no proxy.
pub(crate) fn push_real(lua: &mut Stack, index: c_int) -> bool {
    if lua.kind(index) != Kind::Table || !lua.push_metatable(index) {
        return false;
    }
    lua.push_mark(mark());
    lua.raw_get(-2);
    lua.remove(-2);
    if lua.kind(-1) == Kind::Table {
        return true;
    }
    lua.pop(1);
    false
}

fn is_read_only(lua: &mut Lua, index: c_int) -> bool {
    let yes = push_real(lua, index);
    if yes {
        lua.pop(1);
    }
    yes
}

/// Makes the function `name` of the table on top of the stack check its arguments first.
fn wrap<F: Fn(&mut Lua) -> Result<(), LuaError> + Copy>(lua: &mut Lua, name: &str, check: F) {
    lua.field(-1, name);
    lua.push_wrapped(check);
    lua.set_field(-2, name);
}

/// Replaces a proxy in the first argument by the real table.
fn unwrap_read_only(lua: &mut Lua) -> Result<(), LuaError> {
    if push_real(lua, 1) {
        lua.replace(1);
    }
    Ok(())
}

fn wrap_base(lua: &mut Lua) {
    lua.push_copy(REAL_GLOBALS);
    wrap(lua, "next", unwrap_read_only);
    wrap(lua, "rawget", unwrap_read_only);
    wrap(lua, "rawset", |lua| if is_read_only(lua, 1) { Err(bare_read_only_error()) } else { Ok(()) });
    wrap(lua, "setmetatable", |lua| if is_read_only(lua, 1) { Err(bare_read_only_error()) } else { Ok(()) });
    lua.field(-1, "next");
    lua.push_function(pairs, 1);
    lua.set_field(-2, "pairs");
    lua.field(-1, "getmetatable");
    lua.push_wrapped(|lua| {
        // For a proxy return its `__metatable` field, or nil.
        if push_real(lua, 1) {
            lua.pop(1);
            lua.push_metatable(1);
            lua.field(-1, "__metatable");
            if lua.kind(-1) == Kind::Nil {
                // A boolean has no metatable, so the result is nil.
                lua.set_top(0);
                lua.push_bool(false);
            } else {
                lua.set_top(1);
            }
        }
        Ok(())
    });
    lua.set_field(-2, "getmetatable");
    function(lua, "pcall", pcall);
    function(lua, "xpcall", xpcall);
    function(lua, "unpack", unpack);
    function(lua, "load", load);
    function(lua, "loadstring", loadstring);
    lua.pop(1);
}

/// `pairs(t)`
fn pairs(lua: &mut Lua) -> LuaResult {
    lua.check_table(1)?;
    lua.set_top(1);
    lua.push_copy(upvalue(1));
    lua.insert(1);
    lua.push_nil();
    Ok(3)
}

/// `pcall(f, ...)`: if the error is a table with a string in `err`, returns that string.
fn pcall(lua: &mut Lua) -> LuaResult {
    if lua.top() == 0 {
        lua.push_bool(true);
    }
    let arguments = lua.top() - 1;
    if lua.call(arguments, sys::LUA_MULTRET) {
        if !lua.ensure(1) {
            return Err(LuaError::Bare("stack overflow".into()));
        }
        lua.push_bool(true);
        lua.insert(1);
        return Ok(lua.top());
    }
    if lua.kind(-1) == Kind::Table {
        lua.field(-1, "err");
        if lua.text(-1).is_some() {
            lua.remove(-2);
        }
    }
    lua.push_bool(false);
    lua.insert(1);
    Ok(lua.top())
}

/// `xpcall(f, handler)`. The handler is skipped for a killed script: Lua runs handlers of errors raised in
/// its hook without calling the hook again, so an endless handler could not be stopped.
#[allow(unsafe_code)]
fn xpcall(lua: &mut Lua) -> LuaResult {
    if lua.top() < 2 {
        return Err(LuaError::Argument(2, "value expected".into()));
    }
    lua.set_top(2);
    lua.push_function(
        |lua| {
            if lua.killed().is_err() {
                return Ok(1);
            }
            lua.set_top(1);
            lua.push_copy(upvalue(1));
            lua.insert(1);
            // SAFETY: Lua calls this closure, and it holds nothing that needs dropping.
            unsafe { lua.call_unprotected(1) };
            Ok(1)
        },
        1,
    );
    lua.insert(1);
    let ok = lua.call_handled(0, sys::LUA_MULTRET, 1);
    // The results may fill the stack, so the handler's slot is freed first.
    lua.remove(1);
    lua.push_bool(ok);
    lua.insert(1);
    Ok(lua.top())
}

/// `unpack(t [, from [, to]])`. Lua's own version relies on integer overflow.
fn unpack(lua: &mut Lua) -> LuaResult {
    lua.check_table(1)?;
    let optional = |argument, default| match lua.kind(argument) {
        Kind::None | Kind::Nil => Ok(default),
        _ => lua.check_integer(argument).map(|n| n as i32),
    };
    let from = optional(2, 1)?;
    let to = optional(3, c_int::try_from(lua.len(1)).unwrap_or(c_int::MAX))?;
    if from > to {
        return Ok(0);
    }
    match c_int::try_from(i64::from(to) - i64::from(from) + 1) {
        Ok(count) if lua.ensure(count) => {
            for i in from..=to {
                lua.raw_get_int(1, i);
            }
            Ok(count)
        }
        _ => Err(LuaError::At("too many results to unpack".into())),
    }
}

/// `loadstring(code [, name])`, without support for bytecode.
fn loadstring(lua: &mut Lua) -> LuaResult {
    let code = lua.check_text(1)?;
    let name = match lua.kind(2) {
        Kind::None | Kind::Nil => code,
        _ => lua.check_text(2)?,
    };
    let compiled = lua.compile(code, &String::from_utf8_lossy(name));
    Ok(compile_results(lua, compiled))
}

/// `load(f [, name])`: `f` returns the code piece by piece.
fn load(lua: &mut Lua) -> LuaResult {
    if lua.kind(1) != Kind::Function {
        return Err(lua.expected(1, "function"));
    }
    if !matches!(lua.kind(2), Kind::None | Kind::Nil) {
        lua.check_text(2)?;
    }
    lua.set_top(2);
    let mut code = Vec::new();
    loop {
        lua.push_copy(1);
        if !lua.call(0, 1) {
            lua.push_nil();
            lua.insert(-2);
            return Ok(2);
        }
        match (lua.kind(-1), lua.text(-1)) {
            (Kind::Nil, _) => break,
            (_, Some([])) => break,
            (_, Some(piece)) => code.extend_from_slice(piece),
            _ => {
                lua.push_nil();
                lua.push_bytes(b"reader function must return a string");
                return Ok(2);
            }
        }
        lua.pop(1);
    }
    let compiled = lua.compile(&code, &String::from_utf8_lossy(lua.bytes(2).unwrap_or(b"=(load)")));
    Ok(compile_results(lua, compiled))
}

/// Leaves the function, or nil and the message, on top of the stack. Returns the number of results.
fn compile_results(lua: &mut Lua, compiled: bool) -> c_int {
    if compiled {
        return 1;
    }
    lua.push_nil();
    lua.insert(-2);
    2
}

fn fill_math(lua: &mut Lua) {
    lua.push_bytes(b"math");
    lua.raw_get(GLOBALS);
    function(lua, "random", api::random);
    function(lua, "randomseed", api::randomseed);
    lua.pop(1);
}

/// Maximum number of items in a pattern: matching uses stack space for each.
const MAX_PATTERN_ITEMS: usize = 4096;

/// Limits patterns by the stack space that they need, and protects the metatable of strings.
fn wrap_strings(lua: &mut Lua) {
    lua.push_bytes(b"string");
    lua.raw_get(GLOBALS);
    for name in ["find", "match", "gmatch", "gfind", "gsub"] {
        wrap(lua, name, |lua| {
            let pattern = lua.bytes(2).unwrap_or_default();
            let items =
                |p: &[u8]| p.iter().filter(|b| matches!(b, b'?' | b'*' | b'+' | b'-' | b'(' | b')')).count();
            if pattern.len() > MAX_PATTERN_ITEMS && items(pattern) > MAX_PATTERN_ITEMS {
                return Err(LuaError::At("pattern too complex".into()));
            }
            Ok(())
        });
    }
    lua.pop(1);
    lua.push_bytes(b"");
    if lua.push_metatable(-1) {
        // Also protect `__index`, or scripts could reach the real table of string functions through it.
        lua.push_table(0, 1);
        lua.field(-2, "__index");
        protect(lua);
        lua.set_field(-2, "__index");
        protect(lua);
        lua.set_field(-2, "__metatable");
        lua.pop(1);
    }
    lua.pop(1);
}

fn push_api(lua: &mut Lua, purpose: Purpose, versions: Versions) {
    lua.push_table(0, 32);
    function(lua, "call", api::call);
    function(lua, "pcall", api::pcall);
    function(lua, "error_reply", api::error_reply);
    function(lua, "status_reply", api::status_reply);
    function(lua, "sha1hex", api::sha1hex);
    function(lua, "setresp", api::setresp);
    function(lua, "set_repl", api::set_repl);
    function(lua, "acl_check_cmd", api::acl_check_cmd);
    if purpose == Purpose::Scripts {
        function(lua, "replicate_commands", api::replicate_commands);
        function(lua, "breakpoint", api::breakpoint);
        function(lua, "debug", api::debug);
    }
    for (name, flags) in
        [("REPL_ALL", 3.0), ("REPL_AOF", 1.0), ("REPL_SLAVE", 2.0), ("REPL_REPLICA", 2.0), ("REPL_NONE", 0.0)]
    {
        lua.push_number(flags);
        lua.set_field(-2, name);
    }
    fill_common_api(lua, versions);
}

/// Adds what is available even while a library is loaded: the log and versions.
fn fill_common_api(lua: &mut Lua, versions: Versions) {
    function(lua, "log", api::log);
    for (name, level) in [("LOG_DEBUG", 0.0), ("LOG_VERBOSE", 1.0), ("LOG_NOTICE", 2.0), ("LOG_WARNING", 3.0)]
    {
        lua.push_number(level);
        lua.set_field(-2, name);
    }
    for (name, text) in [
        ("REDIS_VERSION", versions.redis),
        ("VALKEY_VERSION", versions.valkey),
        ("SERVER_NAME", versions.name),
    ] {
        lua.push_bytes(text.as_bytes());
        lua.set_field(-2, name);
    }
    for (name, text) in [("REDIS_VERSION_NUM", versions.redis), ("VALKEY_VERSION_NUM", versions.valkey)] {
        lua.push_number(version_number(text));
        lua.set_field(-2, name);
    }
}

/// Converts `major.minor.patch` to a number with one byte each.
fn version_number(text: &str) -> f64 {
    let parts = text.split('.').map(|part| part.parse::<u8>().unwrap_or(0));
    f64::from(parts.fold(0u32, |number, part| number << 8 | u32::from(part)))
}

fn fill_library_globals(lua: &mut Lua, versions: Versions) {
    lua.push_table(0, 16);
    function(lua, "register_function", api::register_function);
    fill_common_api(lua, versions);
    reject_undefined(lua, -1);
    protect(lua);
    lua.push_copy(-1);
    lua.set_field(LIBRARY_GLOBALS, "redis");
    lua.set_field(LIBRARY_GLOBALS, "server");
    reject_undefined(lua, LIBRARY_GLOBALS);
}
