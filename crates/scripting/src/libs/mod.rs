//! Libraries that Redis adds to Lua's own.

pub(crate) mod bit;
pub(crate) mod json;
mod json_parser;
pub(crate) mod msgpack;
pub(crate) mod number;
pub(crate) mod pack;

use crate::lua::{Lua, LuaError, LuaResult};

/// Adds a function to the table on top of the stack.
fn function<F: Fn(&mut Lua) -> LuaResult + Copy>(lua: &mut Lua, name: &str, f: F) {
    lua.push_function(f, 0);
    lua.set_field(-2, name);
}

/// Fails if the result is larger than the memory limit of scripts. A few tables that refer to each other
/// repeatedly can produce a result of any size.
fn check_size(lua: &Lua, result: &[u8]) -> Result<(), LuaError> {
    if lua.memory().allows(result.len()) { Ok(()) } else { Err(LuaError::Bare("not enough memory".into())) }
}

/// Adds a string to the table on top of the stack.
fn text(lua: &mut Lua, name: &str, text: &str) {
    lua.push_bytes(text.as_bytes());
    lua.set_field(-2, name);
}
