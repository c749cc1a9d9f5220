//! Access to Lua's call stack, and the hook that runs at each line. This is the only `unsafe` code of the
//! debugger.
//!
//! The rules of `lua` and `engine` apply: nothing that needs dropping is live when an error is raised, and
//! allocations do not fail while functions of this crate run.
#![allow(unsafe_code)]

use super::session;
use crate::engine::SLICE;
use crate::lua::{Lua, Stack};
use mlua_sys as sys;
use std::ffi::{CStr, c_int};

/// The chunk name of scripts.
const SCRIPT: &[u8] = b"@user_script";

/// Calls the hook at lines and slices, for a debugged run.
pub(crate) fn watch_lines(lua: &Stack) {
    // SAFETY: the state is alive and not running.
    unsafe {
        sys::lua_sethook(lua.raw(), Some(hook), sys::LUA_MASKCOUNT | sys::LUA_MASKLINE, SLICE as c_int)
    };
}

/// Runs before each line and after every slice of instructions.
///
/// # Safety
/// Only Lua calls it, in the state of an engine.
unsafe extern "C-unwind" fn hook(raw: *mut sys::lua_State, event: *mut sys::lua_Debug) {
    // SAFETY: Lua passes its running thread; the handles of outer frames are borrowed by their calls.
    let lua = &mut unsafe { Lua::from_raw(raw) };
    // SAFETY: Lua passes a valid event.
    let slice = unsafe { (*event).event } == sys::LUA_HOOKCOUNT;
    lua.memory().set_enforced(false);
    let error = match session::on_event(lua, slice) {
        Ok(()) => {
            lua.memory().set_enforced(true);
            return;
        }
        Err(error) => error,
    };
    lua.push_error_table(error);
    lua.memory().set_enforced(true);
    // SAFETY: Lua reserves stack slots for hooks and lets them raise errors; nothing here needs dropping.
    unsafe { sys::lua_error(raw) };
}

/// A function on the call stack.
pub(super) struct Frame {
    /// The name by which it was called.
    pub(super) name: Option<Vec<u8>>,
    /// Its current line, if it belongs to the script.
    pub(super) line_of_script: Option<usize>,
}

/// Returns the function at `level` of the call stack; 0 is the running one.
pub(super) fn frame(lua: &Stack, level: c_int) -> Option<Frame> {
    let ar = info(lua, level, c"nSl")?;
    // SAFETY: the strings live as long as the function; `name` may be null.
    let name = unsafe { (!ar.name.is_null()).then(|| CStr::from_ptr(ar.name).to_bytes().to_vec()) };
    Some(Frame { name, line_of_script: line(&ar) })
}

/// Returns the current line of the function at `level`, if it belongs to the script.
pub(super) fn line_of_script(lua: &Stack, level: c_int) -> Option<usize> {
    line(&info(lua, level, c"Sl")?)
}

fn line(ar: &sys::lua_Debug) -> Option<usize> {
    // SAFETY: `ar` was filled with the source, which every function has.
    let source = unsafe { CStr::from_ptr(ar.source) }.to_bytes();
    usize::try_from(ar.currentline).ok().filter(|_| source == SCRIPT)
}

fn info(lua: &Stack, level: c_int, what: &CStr) -> Option<sys::lua_Debug> {
    // SAFETY: Lua fills `ar` before it is read.
    unsafe {
        let mut ar: sys::lua_Debug = std::mem::zeroed();
        let found = sys::lua_getstack(lua.raw(), level, &mut ar) != 0
            && sys::lua_getinfo(lua.raw(), what.as_ptr(), &mut ar) != 0;
        found.then_some(ar)
    }
}

/// Pushes local variable `i` (from 1) of the function at `level` and returns its name. `None`, with nothing
/// pushed, if there are fewer.
pub(super) fn push_local(lua: &Stack, level: c_int, i: c_int) -> Option<Vec<u8>> {
    if !lua.ensure(1) {
        return None;
    }
    // SAFETY: `lua_getstack` fills `ar` before it is used; the stack has a free slot.
    unsafe {
        let mut ar: sys::lua_Debug = std::mem::zeroed();
        if sys::lua_getstack(lua.raw(), level, &mut ar) == 0 {
            return None;
        }
        let name = sys::lua_getlocal(lua.raw(), &raw const ar, i);
        (!name.is_null()).then(|| CStr::from_ptr(name).to_bytes().to_vec())
    }
}
