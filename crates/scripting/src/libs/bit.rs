//! `bit`: operations on 32 bits, as LuaBitOp has them. Results are signed.

use super::function;
use crate::lua::{Kind, Lua, LuaError, LuaResult};

/// Pushes the library.
pub(crate) fn push(lua: &mut Lua) {
    lua.push_table(0, 12);
    function(lua, "tobit", |lua| push_result(lua, bits(lua, 1)?));
    function(lua, "bnot", |lua| push_result(lua, !bits(lua, 1)?));
    function(lua, "band", |lua| fold(lua, |a, b| a & b));
    function(lua, "bor", |lua| fold(lua, |a, b| a | b));
    function(lua, "bxor", |lua| fold(lua, |a, b| a ^ b));
    function(lua, "lshift", |lua| shift(lua, |b, n| b << n));
    function(lua, "rshift", |lua| shift(lua, |b, n| b >> n));
    function(lua, "arshift", |lua| shift(lua, |b, n| (b as i32 >> n) as u32));
    function(lua, "rol", |lua| shift(lua, u32::rotate_left));
    function(lua, "ror", |lua| shift(lua, u32::rotate_right));
    function(lua, "bswap", |lua| push_result(lua, bits(lua, 1)?.swap_bytes()));
    function(lua, "tohex", tohex);
}

/// Rounds a number to an integer and returns its low 32 bits.
fn bits(lua: &Lua, argument: i32) -> Result<u32, LuaError> {
    let n = lua.check_number(argument)?;
    // 2^52 + 2^51: adding it leaves the integer's bits at the end of the mantissa.
    Ok((n + 6_755_399_441_055_744.0).to_bits() as u32)
}

fn push_result(lua: &Lua, bits: u32) -> LuaResult {
    lua.push_number(f64::from(bits as i32));
    Ok(1)
}

fn fold(lua: &mut Lua, f: fn(u32, u32) -> u32) -> LuaResult {
    let mut all = bits(lua, 1)?;
    for i in (2..=lua.top()).rev() {
        all = f(all, bits(lua, i)?);
    }
    push_result(lua, all)
}

fn shift(lua: &mut Lua, f: fn(u32, u32) -> u32) -> LuaResult {
    let value = bits(lua, 1)?;
    push_result(lua, f(value, bits(lua, 2)? & 31))
}

/// `bit.tohex(x [, digits])`: a negative number of digits asks for capitals.
fn tohex(lua: &mut Lua) -> LuaResult {
    let value = bits(lua, 1)?;
    let digits = if lua.kind(2) == Kind::None { 8 } else { bits(lua, 2)? as i32 };
    let all = if digits < 0 { format!("{value:08X}") } else { format!("{value:08x}") };
    let digits = digits.unsigned_abs().min(8) as usize;
    lua.push_bytes(&all.as_bytes()[8 - digits..]);
    Ok(1)
}
