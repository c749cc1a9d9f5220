//! Conversion between replies and Lua values, for RESP2 and RESP3.
//!
//! A reply becomes (source: the documentation of Redis' Lua API): an integer a number, a string a string, an
//! array a table, null `false` (`nil` in RESP3), a status `{ok=}`, an error `{err=}`. RESP3 adds `{map=}`,
//! `{set=}`, `{double=}`, `{big_number=}`, `{verbatim_string={string=, format=}}` and booleans.

use crate::lua::{Kind, Stack, to_integer};
use crate::shared::RunState;
use tanist_resp::{Proto, Reply};

/// Pushes the first reply in `bytes` and returns the rest. Malformed bytes become `nil`, and so do values
/// nested deeper than Lua's stack allows. The stack must have a free slot.
pub(crate) fn push_reply<'b>(lua: &mut Stack, bytes: &'b [u8], proto: Proto) -> &'b [u8] {
    if !lua.ensure(4) {
        lua.push_nil();
        return b"";
    }
    let Some((kind, line, rest)) = split(bytes) else {
        lua.push_nil();
        return b"";
    };
    match kind {
        b'$' => push_bulk(lua, line, rest, proto),
        b':' => {
            lua.push_number(int(line) as f64);
            rest
        }
        b'+' => {
            push_tagged(lua, "ok", line);
            rest
        }
        b'-' => {
            push_tagged(lua, "err", line);
            // The command has counted it in `errorstats` already.
            lua.push_bool(true);
            lua.set_field(-2, "ignore_error_stats_update");
            rest
        }
        b'*' => push_array(lua, line, rest, proto),
        b'_' => {
            lua.push_nil();
            rest
        }
        b'#' => {
            lua.push_bool(line == b"t");
            rest
        }
        b',' => {
            lua.push_table(0, 1);
            lua.push_number(std::str::from_utf8(line).ok().and_then(|t| t.parse().ok()).unwrap_or(f64::NAN));
            lua.set_field(-2, "double");
            rest
        }
        b'(' => {
            push_tagged(lua, "big_number", line);
            rest
        }
        b'=' => push_verbatim(lua, line, rest),
        b'%' => push_pairs(lua, line, rest, proto, true),
        b'~' => push_pairs(lua, line, rest, proto, false),
        b'|' => {
            // Attributes are dropped; the reply itself follows.
            let mut rest = rest;
            for _ in 0..2 * int(line).max(0) {
                rest = push_reply(lua, rest, proto);
                lua.pop(1);
            }
            push_reply(lua, rest, proto)
        }
        _ => {
            lua.push_nil();
            rest
        }
    }
}

fn push_bulk<'b>(lua: &mut Stack, line: &[u8], rest: &'b [u8], proto: Proto) -> &'b [u8] {
    match usize::try_from(int(line)).ok().and_then(|n| Some((rest.get(..n)?, rest.get(n + 2..)?))) {
        Some((data, rest)) => {
            lua.push_bytes(data);
            rest
        }
        None => {
            push_null(lua, proto);
            rest
        }
    }
}

fn push_null(lua: &mut Stack, proto: Proto) {
    match proto {
        Proto::Resp2 => lua.push_bool(false),
        Proto::Resp3 => lua.push_nil(),
    }
}

fn push_tagged(lua: &mut Stack, tag: &str, text: &[u8]) {
    lua.push_table(0, 1);
    lua.push_bytes(text);
    lua.set_field(-2, tag);
}

fn push_array<'b>(lua: &mut Stack, line: &[u8], mut rest: &'b [u8], proto: Proto) -> &'b [u8] {
    let Ok(n) = usize::try_from(int(line)) else {
        push_null(lua, proto);
        return rest;
    };
    // Preallocate for no more elements than the bytes can hold.
    lua.push_table(n.min(rest.len() / 3), 0);
    for i in 1..=n {
        if rest.is_empty() {
            break;
        }
        rest = push_reply(lua, rest, proto);
        lua.raw_set_at(-2, i);
    }
    rest
}

/// Pushes a map, or a set as a table whose values are `true`.
fn push_pairs<'b>(lua: &mut Stack, line: &[u8], mut rest: &'b [u8], proto: Proto, is_map: bool) -> &'b [u8] {
    lua.push_table(0, 1);
    lua.push_table(0, 0);
    for _ in 0..int(line).max(0) {
        if rest.is_empty() {
            break;
        }
        rest = push_reply(lua, rest, proto);
        if is_map {
            rest = push_reply(lua, rest, proto);
        } else {
            lua.push_bool(true);
        }
        set_pair(lua);
    }
    lua.set_field(-2, if is_map { "map" } else { "set" });
    rest
}

/// Pops a value and its key and adds them to the table below. A nil key is ignored.
fn set_pair(lua: &mut Stack) {
    if lua.kind(-2) == Kind::Nil {
        lua.pop(2);
    } else {
        lua.raw_set(-3);
    }
}

fn push_verbatim<'b>(lua: &mut Stack, line: &[u8], rest: &'b [u8]) -> &'b [u8] {
    let parts = usize::try_from(int(line)).ok().and_then(|n| Some((rest.get(..n)?, rest.get(n + 2..)?)));
    let Some(([a, b, c, b':', text @ ..], rest)) = parts else {
        lua.push_nil();
        return b"";
    };
    lua.push_table(0, 1);
    lua.push_table(0, 2);
    lua.push_bytes(text);
    lua.set_field(-2, "string");
    lua.push_bytes(&[*a, *b, *c]);
    lua.set_field(-2, "format");
    lua.set_field(-2, "verbatim_string");
    rest
}

/// Splits a reply into its type byte, its first line and the rest.
fn split(bytes: &[u8]) -> Option<(u8, &[u8], &[u8])> {
    let (&kind, after) = bytes.split_first()?;
    let end = after.iter().position(|&b| b == b'\r')?;
    Some((kind, &after[..end], after.get(end + 2..)?))
}

fn int(line: &[u8]) -> i64 {
    tanist_resp::number::parse_i64(line).unwrap_or(0)
}

/// Writes the value on top of the stack as the script's reply.
pub(crate) fn write_reply(lua: &mut Stack, state: &mut RunState) {
    let RunState { output, errors, client, proto, .. } = &mut *state;
    let mut writer = Writer { script: *proto, errors, exceeds_limit: false };
    writer.value(lua, &mut Reply::new(output, *client));
    if writer.exceeds_limit {
        output.clear();
        finish_error(state, b"ERR not enough memory for the reply", false, false);
    }
}

struct Writer<'a> {
    /// The protocol that the script has set.
    script: Proto,
    errors: &'a mut Vec<Vec<u8>>,
    /// The reply exceeds the memory limit of scripts. A few tables that refer to each other repeatedly can
    /// produce a reply of any size.
    exceeds_limit: bool,
}

impl Writer<'_> {
    /// Pops a value and writes it.
    fn value(&mut self, lua: &mut Stack, reply: &mut Reply<'_>) {
        self.exceeds_limit |= !lua.memory().allows(reply.position());
        if self.exceeds_limit {
            return lua.pop(1);
        }
        if !lua.ensure(4) {
            self.error(reply, b"ERR reached lua stack limit", false);
            return lua.pop(1);
        }
        match lua.kind(-1) {
            Kind::String => reply.bulk(lua.bytes(-1).unwrap_or_default()),
            Kind::Number => reply.int(to_integer(lua.number(-1).unwrap_or_default())),
            Kind::Boolean => match (self.script, lua.boolean(-1)) {
                (Proto::Resp2, true) => reply.int(1),
                (Proto::Resp2, false) => reply.null(),
                (Proto::Resp3, b) => reply.bool(b),
            },
            Kind::Table => self.table(lua, reply),
            _ => reply.null(),
        }
        lua.pop(1);
    }

    /// Writes the table on top of the stack, which stays there.
    fn table(&mut self, lua: &mut Stack, reply: &mut Reply<'_>) {
        if has(lua, "err", Kind::String) {
            lua.pop(1);
            let (text, counted) = (error_text(lua), is_counted(lua));
            return self.error(reply, &text, counted);
        }
        if has(lua, "ok", Kind::String) {
            line(reply, b'+', lua.bytes(-1).unwrap_or_default());
            return lua.pop(1);
        }
        if has(lua, "double", Kind::Number) {
            reply.double(lua.number(-1).unwrap_or_default());
            return lua.pop(1);
        }
        if has(lua, "map", Kind::Table) {
            self.map(lua, reply);
            return lua.pop(1);
        }
        if has(lua, "set", Kind::Table) {
            self.set(lua, reply);
            return lua.pop(1);
        }
        if has(lua, "big_number", Kind::String) {
            let digits = one_line(lua.bytes(-1).unwrap_or_default());
            match reply.proto() {
                Proto::Resp2 => reply.bulk(&digits),
                Proto::Resp3 => line(reply, b'(', &digits),
            }
            return lua.pop(1);
        }
        if has(lua, "verbatim_string", Kind::Table) {
            if verbatim(lua, reply) {
                return lua.pop(1);
            }
            lua.pop(1);
        }
        self.array(lua, reply);
    }

    fn error(&mut self, reply: &mut Reply<'_>, text: &[u8], counted: bool) {
        if !counted {
            self.errors.push(code(text));
        }
        reply.error_bytes(text);
    }

    fn map(&mut self, lua: &mut Stack, reply: &mut Reply<'_>) {
        let (mark, mut n) = (reply.deferred(), 0);
        lua.push_nil();
        while lua.next(-2) {
            // Stack: table, key, value. The key is written first and must stay for `next`.
            lua.push_copy(-2);
            self.value(lua, reply);
            self.value(lua, reply);
            n += 1;
        }
        reply.finish_map(mark, n);
    }

    fn set(&mut self, lua: &mut Stack, reply: &mut Reply<'_>) {
        let (mark, mut n) = (reply.deferred(), 0);
        lua.push_nil();
        while lua.next(-2) {
            lua.pop(1);
            lua.push_copy(-1);
            self.value(lua, reply);
            n += 1;
        }
        reply.finish_set(mark, n);
    }

    fn array(&mut self, lua: &mut Stack, reply: &mut Reply<'_>) {
        let (mark, mut n) = (reply.deferred(), 0);
        loop {
            lua.raw_get_at(-1, n + 1);
            if lua.kind(-1) == Kind::Nil {
                lua.pop(1);
                break;
            }
            self.value(lua, reply);
            n += 1;
        }
        reply.finish_array(mark, n);
    }
}

/// Pushes a field of the table on top of the stack if it has this type. Returns whether it did.
fn has(lua: &mut Stack, name: &str, kind: Kind) -> bool {
    lua.field(-1, name);
    if lua.kind(-1) == kind {
        return true;
    }
    lua.pop(1);
    false
}

/// Writes the verbatim string on top of the stack. Returns `false` if it is malformed.
fn verbatim(lua: &mut Stack, reply: &mut Reply<'_>) -> bool {
    lua.field(-1, "format");
    lua.field(-2, "string");
    let ok = match (lua.bytes(-2), lua.bytes(-1)) {
        (Some(format), Some(string)) => {
            let mut format3 = *b"   ";
            format3.iter_mut().zip(format).for_each(|(to, from)| *to = *from);
            reply.verbatim(format3, string);
            true
        }
        _ => false,
    };
    lua.pop(2);
    ok
}

fn line(reply: &mut Reply<'_>, kind: u8, text: &[u8]) {
    reply.raw(&[kind]);
    reply.raw(&one_line(text));
    reply.raw(b"\r\n");
}

fn one_line(text: &[u8]) -> Vec<u8> {
    text.iter().map(|&b| if matches!(b, b'\r' | b'\n') { b' ' } else { b }).collect()
}

/// Returns the error code under which `errorstats` counts an error.
fn code(text: &[u8]) -> Vec<u8> {
    text.split(|&b| b == b' ').next().unwrap_or_default().to_vec()
}

/// Returns the text of the error table on top of the stack.
fn error_text(lua: &mut Stack) -> Vec<u8> {
    lua.field(-1, "err");
    let text = lua.text(-1).unwrap_or(b"ERR unknown error").to_vec();
    lua.pop(1);
    text
}

/// Returns whether the error table on top of the stack is already counted in `errorstats`.
fn is_counted(lua: &mut Stack) -> bool {
    lua.field(-1, "ignore_error_stats_update");
    let counted = lua.kind(-1) == Kind::Boolean && lua.boolean(-1);
    lua.pop(1);
    counted
}

/// Writes the error on top of the stack as the script's reply. The error handler has made it a table. `bare`
/// (for a library that is being loaded) writes only its text.
pub(crate) fn write_error(lua: &mut Stack, state: &mut RunState, bare: bool) {
    if lua.kind(-1) != Kind::Table {
        // The error handler itself failed: stack overflow or out of memory.
        let text = lua.text(-1).unwrap_or(b"unknown error");
        let text = [b"ERR ", text].concat();
        return finish_error(state, &text, false, bare);
    }
    let (mut text, counted) = (error_text(lua), is_counted(lua));
    lua.field(-1, "source");
    lua.field(-2, "line");
    if let (false, Some(source), Some(line)) = (bare, lua.text(-2), lua.text(-1)) {
        text.extend([b" script: on ", source, b":", line, b"."].concat());
    }
    finish_error(state, &text, counted, bare);
}

fn finish_error(state: &mut RunState, text: &[u8], counted: bool, bare: bool) {
    if bare {
        return state.output.extend_from_slice(text);
    }
    if !counted {
        state.errors.push(code(text));
    }
    Reply::new(&mut state.output, state.client).error_bytes(text);
}
