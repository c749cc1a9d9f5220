//! `cjson`: JSON with the settings, limits and messages of lua-cjson 2.1.0.

use super::json_parser::Parser;
use super::{check_size, number, text};
use crate::lua::{Kind, Lua, LuaError, LuaResult, upvalue};
use std::ffi::c_int;

/// Settings of one instance: indices in the table that all its functions have as upvalue.
#[derive(Clone, Copy)]
#[repr(usize)]
enum Setting {
    SparseConvert = 1,
    SparseRatio,
    SparseSafe,
    EncodeDepth,
    DecodeDepth,
    EncodeInvalid,
    DecodeInvalid,
    KeepBuffer,
    Precision,
}

const DEFAULTS: [f64; 9] = [0.0, 2.0, 10.0, 1000.0, 1000.0, 0.0, 1.0, 1.0, 14.0];

/// Pushes a new instance of the library.
pub(crate) fn push(lua: &mut Lua) {
    lua.push_table(0, 16);
    lua.push_table(DEFAULTS.len(), 0);
    for (i, value) in DEFAULTS.into_iter().enumerate() {
        lua.push_number(value);
        lua.raw_set_at(-2, i + 1);
    }
    // Stack: the library, its settings.
    function(lua, "encode", encode);
    function(lua, "decode", decode);
    function(lua, "encode_sparse_array", |lua| {
        arguments(lua, 3)?;
        choice(lua, 1, Setting::SparseConvert, &["off", "on"])?;
        integer(lua, 2, Setting::SparseRatio, 0, i32::MAX)?;
        integer(lua, 3, Setting::SparseSafe, 0, i32::MAX)?;
        Ok(3)
    });
    function(lua, "encode_max_depth", |lua| {
        arguments(lua, 1)?;
        integer(lua, 1, Setting::EncodeDepth, 1, i32::MAX)
    });
    function(lua, "decode_max_depth", |lua| {
        arguments(lua, 1)?;
        integer(lua, 1, Setting::DecodeDepth, 1, i32::MAX)
    });
    function(lua, "encode_number_precision", |lua| {
        arguments(lua, 1)?;
        integer(lua, 1, Setting::Precision, 1, 14)
    });
    function(lua, "encode_keep_buffer", |lua| {
        arguments(lua, 1)?;
        choice(lua, 1, Setting::KeepBuffer, &["off", "on"])
    });
    function(lua, "encode_invalid_numbers", |lua| {
        arguments(lua, 1)?;
        choice(lua, 1, Setting::EncodeInvalid, &["off", "on", "null"])
    });
    function(lua, "decode_invalid_numbers", |lua| {
        arguments(lua, 1)?;
        choice(lua, 1, Setting::DecodeInvalid, &["off", "on"])
    });
    lua.pop(1);
    lua.push_function(
        |lua| {
            push(lua);
            Ok(1)
        },
        0,
    );
    lua.set_field(-2, "new");
    push_null(lua);
    lua.set_field(-2, "null");
    text(lua, "_NAME", "cjson");
    text(lua, "_VERSION", "2.1.0");
}

/// Pushes `cjson.null`, which can be stored in a table, unlike nil.
pub(super) fn push_null(lua: &mut Lua) {
    lua.push_mark(std::ptr::null());
}

/// Adds a function to the library. The settings are on top of the stack, the library below them.
fn function<F: Fn(&mut Lua) -> LuaResult + Copy>(lua: &mut Lua, name: &str, f: F) {
    lua.push_copy(-1);
    lua.push_function(f, 1);
    lua.set_field(-3, name);
}

fn setting(lua: &mut Lua, setting: Setting) -> f64 {
    lua.raw_get_at(upvalue(1), setting as usize);
    let value = lua.number(-1).unwrap_or_default();
    lua.pop(1);
    value
}

fn set(lua: &mut Lua, setting: Setting, value: f64) {
    lua.push_number(value);
    lua.raw_set_at(upvalue(1), setting as usize);
}

/// Sets the number of arguments; missing ones become nil. Fails if there are more.
fn arguments(lua: &mut Lua, count: c_int) -> Result<(), LuaError> {
    if lua.top() > count {
        return Err(LuaError::Argument(count + 1, "found too many arguments".into()));
    }
    lua.set_top(count);
    Ok(())
}

/// Changes a numeric setting if the argument is not nil. Pushes its value.
fn integer(lua: &mut Lua, argument: c_int, which: Setting, min: i32, max: i32) -> LuaResult {
    if lua.kind(argument) != Kind::Nil {
        let value = lua.check_integer(argument)?;
        if value < min.into() || value > max.into() {
            return Err(LuaError::Argument(1, format!("expected integer between {min} and {max}").into()));
        }
        set(lua, which, value as f64);
    }
    let value = setting(lua, which);
    lua.push_number(value);
    Ok(1)
}

/// Changes a setting to one of `words` if the argument is not nil; `true` stands for the second. Pushes its
/// value.
fn choice(lua: &mut Lua, argument: c_int, which: Setting, words: &[&str]) -> LuaResult {
    match lua.kind(argument) {
        Kind::Nil => {}
        Kind::Boolean => set(lua, which, f64::from(u8::from(lua.boolean(argument)))),
        _ => {
            let word = lua.check_text(argument)?;
            let Some(i) = words.iter().position(|w| w.as_bytes() == word) else {
                let word = String::from_utf8_lossy(word);
                return Err(LuaError::Argument(argument, format!("invalid option '{word}'").into()));
            };
            set(lua, which, i as f64);
        }
    }
    match setting(lua, which) as usize {
        i @ (0 | 1) => lua.push_bool(i == 1),
        i => lua.push_bytes(words[i].as_bytes()),
    }
    Ok(1)
}

#[allow(unsafe_code)]
fn decode(lua: &mut Lua) -> LuaResult {
    if lua.top() != 1 {
        return Err(LuaError::Argument(1, "expected 1 argument".into()));
    }
    // SAFETY: the code below removes only values that it has pushed.
    let text = unsafe { lua.check_text_unbound(1) }?;
    if text.len() >= 2 && (text[0] == 0 || text[1] == 0) {
        return Err(LuaError::At("JSON parser does not support UTF-16 or UTF-32".into()));
    }
    let depth = setting(lua, Setting::DecodeDepth) as usize;
    let invalid = setting(lua, Setting::DecodeInvalid) != 0.0;
    Parser::new(lua, text, depth, invalid).document().map_err(|error| LuaError::At(error.into()))?;
    Ok(1)
}

fn encode(lua: &mut Lua) -> LuaResult {
    if lua.top() != 1 {
        return Err(LuaError::Argument(1, "expected 1 argument".into()));
    }
    let mut encoder = Encoder {
        out: Vec::with_capacity(1024),
        depth: setting(lua, Setting::EncodeDepth) as usize,
        precision: setting(lua, Setting::Precision) as usize,
        invalid: setting(lua, Setting::EncodeInvalid) as u8,
        sparse: (
            setting(lua, Setting::SparseConvert) != 0.0,
            setting(lua, Setting::SparseRatio) as i64,
            setting(lua, Setting::SparseSafe) as i64,
        ),
    };
    encoder.value(lua, 0)?;
    lua.push_bytes(&encoder.out);
    Ok(1)
}

struct Encoder {
    out: Vec<u8>,
    depth: usize,
    precision: usize,
    /// How to write NaN and infinity: 0 fail, 1 as they are, 2 `null`.
    invalid: u8,
    /// Whether sparse arrays are written as objects, and above which ratio and index an array is sparse.
    sparse: (bool, i64, i64),
}

impl Encoder {
    /// Writes the value on top of the stack, which stays there.
    fn value(&mut self, lua: &mut Lua, depth: usize) -> Result<(), LuaError> {
        check_size(lua, &self.out)?;
        match lua.kind(-1) {
            Kind::String => self.string(lua.bytes(-1).unwrap_or_default()),
            Kind::Number => self.number(lua, -1)?,
            Kind::Boolean => self.out.extend_from_slice(if lua.boolean(-1) { b"true" } else { b"false" }),
            Kind::Nil => self.out.extend_from_slice(b"null"),
            Kind::LightUserdata if lua.address(-1).is_null() => self.out.extend_from_slice(b"null"),
            Kind::Table => self.table(lua, depth + 1)?,
            _ => return Err(encode_error(lua, -1, "type not supported")),
        }
        Ok(())
    }

    fn table(&mut self, lua: &mut Lua, depth: usize) -> Result<(), LuaError> {
        if depth > self.depth || !lua.ensure(3) {
            return Err(LuaError::At(format!("Cannot serialise, excessive nesting ({depth})").into()));
        }
        match self.array_length(lua)? {
            Some(n) => self.array(lua, n, depth),
            None => self.object(lua, depth),
        }
    }

    /// Returns the highest index if the table on top of the stack is a non-empty array.
    fn array_length(&self, lua: &mut Lua) -> Result<Option<i64>, LuaError> {
        let (mut highest, mut count) = (0, 0);
        lua.push_nil();
        while lua.next(-2) {
            let key = if lua.kind(-2) == Kind::Number { lua.number(-2).unwrap_or_default() } else { 0.0 };
            if !(1.0..=f64::from(i32::MAX)).contains(&key) || key != key.floor() {
                lua.pop(2);
                return Ok(None);
            }
            highest = highest.max(key as i32);
            count += 1;
            lua.pop(1);
        }
        let (convert, ratio, safe) = self.sparse;
        let highest = i64::from(highest);
        if ratio > 0 && highest > count * ratio && highest > safe {
            if !convert {
                return Err(encode_error(lua, -1, "excessively sparse array"));
            }
            return Ok(None);
        }
        Ok(Some(highest).filter(|&n| n > 0))
    }

    fn array(&mut self, lua: &mut Lua, n: i64, depth: usize) -> Result<(), LuaError> {
        self.out.push(b'[');
        for i in 1..=n {
            if i > 1 {
                self.out.push(b',');
            }
            lua.raw_get_at(-1, i as usize);
            self.value(lua, depth)?;
            lua.pop(1);
        }
        self.out.push(b']');
        Ok(())
    }

    fn object(&mut self, lua: &mut Lua, depth: usize) -> Result<(), LuaError> {
        self.out.push(b'{');
        let mut first = true;
        lua.push_nil();
        while lua.next(-2) {
            if !std::mem::take(&mut first) {
                self.out.push(b',');
            }
            match lua.kind(-2) {
                Kind::Number => {
                    self.out.push(b'"');
                    self.number(lua, -2)?;
                    self.out.extend_from_slice(b"\":");
                }
                Kind::String => {
                    self.string(lua.bytes(-2).unwrap_or_default());
                    self.out.push(b':');
                }
                _ => return Err(encode_error(lua, -2, "table key must be a number or string")),
            }
            self.value(lua, depth)?;
            lua.pop(1);
        }
        self.out.push(b'}');
        Ok(())
    }

    fn number(&mut self, lua: &mut Lua, index: c_int) -> Result<(), LuaError> {
        let n = lua.number(index).unwrap_or_default();
        if n.is_finite() {
            number::print(&mut self.out, n, self.precision);
            return Ok(());
        }
        match self.invalid {
            0 => return Err(encode_error(lua, index, "must not be NaN or Inf")),
            1 if n.is_nan() => {
                self.out.extend_from_slice(if n.is_sign_negative() { b"-nan" } else { b"nan" })
            }
            1 => self.out.extend_from_slice(if n < 0.0 { b"-inf" } else { b"inf" }),
            _ => self.out.extend_from_slice(b"null"),
        }
        Ok(())
    }

    fn string(&mut self, bytes: &[u8]) {
        self.out.push(b'"');
        let mut from = 0;
        for (i, &b) in bytes.iter().enumerate() {
            let short = match b {
                b'"' => b'"',
                b'\\' => b'\\',
                b'/' => b'/',
                0x08 => b'b',
                b'\t' => b't',
                b'\n' => b'n',
                0x0c => b'f',
                b'\r' => b'r',
                0..=0x1f | 0x7f => 0,
                _ => continue,
            };
            self.out.extend_from_slice(&bytes[from..i]);
            from = i + 1;
            if short == 0 {
                self.out.extend_from_slice(format!("\\u{b:04x}").as_bytes());
            } else {
                self.out.extend_from_slice(&[b'\\', short]);
            }
        }
        self.out.extend_from_slice(&bytes[from..]);
        self.out.push(b'"');
    }
}

fn encode_error(lua: &Lua, index: c_int, why: &str) -> LuaError {
    LuaError::At(format!("Cannot serialise {}: {why}", lua.kind(index).name()).into())
}
