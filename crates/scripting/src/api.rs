//! The functions of `redis` (also called `server`).

use crate::convert;
use crate::engine::{FunctionRef, Registered, ScriptRequest, ScriptResponse};
use crate::flags::Flags;
use crate::lua::{Kind, Lua, LuaError, LuaResult};
use crate::sha1;
use tanist_resp::Proto;

/// `redis.call(command, ...)`
pub(crate) fn call(lua: &mut Lua) -> LuaResult {
    run_command(lua, true)
}

/// `redis.pcall(command, ...)`: returns errors instead of raising them.
pub(crate) fn pcall(lua: &mut Lua) -> LuaResult {
    run_command(lua, false)
}

fn run_command(lua: &mut Lua, raises: bool) -> LuaResult {
    lua.killed()?;
    if let Err(raise) = lua.ask_with_stack(ScriptRequest::Call) {
        return match raise {
            LuaError::Table(text) if !raises => {
                lua.set_top(0);
                lua.push_error_table(&text);
                Ok(1)
            }
            raise => Err(raise),
        };
    }
    let (stack, state) = lua.split();
    if let Some(debugger) = &mut state.debugger {
        debugger.report_reply(&state.reply, stack.memory().limit());
    }
    let failed = state.reply.first() == Some(&b'-');
    stack.set_top(0);
    convert::push_reply(stack, &state.reply, state.proto);
    if failed && raises { Err(LuaError::Top) } else { Ok(1) }
}

/// `redis.error_reply(text)`
pub(crate) fn error_reply(lua: &mut Lua) -> LuaResult {
    if lua.top() != 1 || lua.kind(1) != Kind::String {
        lua.set_top(0);
        lua.push_error_table("wrong number or type of arguments");
        return Ok(1);
    }
    let (lua, state) = lua.split();
    let text = lua.bytes(1).unwrap_or_default();
    let text = text.strip_prefix(b"-").unwrap_or(text);
    state.report_error(&[b"-", text]);
    lua.push_table(0, 1);
    if text.contains(&b' ') {
        lua.push_bytes(text);
    } else {
        lua.push_bytes(&[b"ERR ", text].concat());
    }
    lua.set_field(-2, "err");
    Ok(1)
}

/// `redis.status_reply(text)`
pub(crate) fn status_reply(lua: &mut Lua) -> LuaResult {
    if lua.top() != 1 || lua.kind(1) != Kind::String {
        lua.set_top(0);
        lua.push_error_table("wrong number or type of arguments");
        return Ok(1);
    }
    lua.push_table(0, 1);
    lua.push_copy(1);
    lua.set_field(-2, "ok");
    Ok(1)
}

/// `redis.sha1hex(text)`
pub(crate) fn sha1hex(lua: &mut Lua) -> LuaResult {
    if lua.top() != 1 {
        return Err(LuaError::Table("wrong number of arguments".into()));
    }
    let digest = sha1::hex(&sha1::digest(lua.text(1).unwrap_or_default()));
    lua.push_bytes(&digest);
    Ok(1)
}

/// `redis.log(level, ...)`
pub(crate) fn log(lua: &mut Lua) -> LuaResult {
    let count = lua.top();
    if count < 2 {
        return Err(LuaError::Table("server.log() requires two arguments or more.".into()));
    }
    let Some(level) = lua.number(1) else {
        return Err(LuaError::Table("First argument must be a number (log level).".into()));
    };
    if !(0.0..4.0).contains(&level) {
        return Err(LuaError::Table("Invalid log level.".into()));
    }
    let (stack, state) = lua.split();
    state.scratch.clear();
    state.scratch.push(b'0' + level as u8);
    for i in 2..=count {
        if i > 2 {
            state.scratch.push(b' ');
        }
        state.scratch.extend_from_slice(stack.text(i).unwrap_or(b"(null)"));
    }
    lua.ask_with_scratch(ScriptRequest::Log, |line| line.split_at(1).into());
    Ok(0)
}

/// `redis.setresp(version)`
pub(crate) fn setresp(lua: &mut Lua) -> LuaResult {
    if lua.top() != 1 {
        return Err(LuaError::Table("server.setresp() requires one argument.".into()));
    }
    let proto = match lua.number(1) {
        Some(2.0) => Proto::Resp2,
        Some(3.0) => Proto::Resp3,
        _ => return Err(LuaError::Table("RESP version must be 2 or 3.".into())),
    };
    lua.run_state().proto = proto;
    Ok(0)
}

/// `redis.set_repl(flags)`
pub(crate) fn set_repl(lua: &mut Lua) -> LuaResult {
    if lua.top() != 1 {
        return Err(LuaError::Table("server.set_repl() requires one argument.".into()));
    }
    let flags = lua.number(1).unwrap_or_default();
    if !(0.0..4.0).contains(&flags) {
        return Err(LuaError::Table(
            "Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.".into(),
        ));
    }
    lua.run_state().repl = flags as u8;
    Ok(0)
}

/// `redis.replicate_commands()`: always true, since only effects are replicated.
pub(crate) fn replicate_commands(lua: &mut Lua) -> LuaResult {
    lua.push_bool(true);
    Ok(1)
}

/// `redis.breakpoint()`: stops at the next line. Returns whether a debugger is attached.
pub(crate) fn breakpoint(lua: &mut Lua) -> LuaResult {
    let debugger = &mut lua.run_state().debugger;
    if let Some(debugger) = debugger {
        debugger.request_stop();
    }
    let attached = debugger.is_some();
    lua.push_bool(attached);
    Ok(1)
}

/// `redis.debug(...)`: prints values in the debugger, if one is attached.
pub(crate) fn debug(lua: &mut Lua) -> LuaResult {
    let (stack, state) = lua.split();
    if let Some(debugger) = &mut state.debugger {
        debugger.show_arguments(stack);
    }
    Ok(0)
}

/// `redis.acl_check_cmd(name, ...)`
pub(crate) fn acl_check_cmd(lua: &mut Lua) -> LuaResult {
    match lua.ask_with_stack(ScriptRequest::Check)? {
        ScriptResponse::Unknown => {
            Err(LuaError::Table("Invalid command passed to server.acl_check_cmd()".into()))
        }
        answer => {
            lua.push_bool(answer != ScriptResponse::Denied);
            Ok(1)
        }
    }
}

/// `os.clock()`: the time comes from the caller of the engine.
pub(crate) fn clock(lua: &mut Lua) -> LuaResult {
    let seconds = match lua.ask(ScriptRequest::Clock) {
        ScriptResponse::Seconds(seconds) => seconds,
        _ => 0.0,
    };
    lua.push_number(seconds);
    Ok(1)
}

/// `math.random([low,] high)`
pub(crate) fn random(lua: &mut Lua) -> LuaResult {
    let fraction = f64::from(lua.run_state().random.draw() % i32::MAX) / f64::from(i32::MAX);
    let number = match lua.top() {
        0 => fraction,
        1 => {
            let high = lua.check_integer(1)? as i32;
            if high < 1 {
                return Err(LuaError::Argument(1, "interval is empty".into()));
            }
            (fraction * f64::from(high)).floor() + 1.0
        }
        2 => {
            let (low, high) = (lua.check_integer(1)? as i32, lua.check_integer(2)? as i32);
            if low > high {
                return Err(LuaError::Argument(2, "interval is empty".into()));
            }
            (fraction * (f64::from(high) - f64::from(low) + 1.0)).floor() + f64::from(low)
        }
        _ => return Err(LuaError::At("wrong number of arguments".into())),
    };
    lua.push_number(number);
    Ok(1)
}

/// `math.randomseed(n)`
pub(crate) fn randomseed(lua: &mut Lua) -> LuaResult {
    let seed = lua.check_integer(1)? as i32;
    lua.run_state().random = crate::random::Lrand48::seeded(seed);
    Ok(0)
}

/// `redis.register_function(name, callback)` or `{function_name=, callback=, flags=, description=}`; only
/// while a library is loaded.
pub(crate) fn register_function(lua: &mut Lua) -> LuaResult {
    let fail = |text: &'static str| Err(LuaError::Table(text.into()));
    if !lua.run_state().registering {
        return fail("server.register_function can only be called on FUNCTION LOAD command");
    }
    let registered = match lua.top() {
        1 if lua.kind(1) == Kind::Table => read_named_arguments(lua)?,
        1 => {
            return fail(
                "calling server.register_function with a single argument is only applicable to Lua table \
                 (representing named arguments).",
            );
        }
        2 => {
            let Some(name) = lua.text(1) else {
                return fail("first argument to server.register_function must be a string");
            };
            if lua.kind(2) != Kind::Function {
                return fail("second argument to server.register_function must be a function");
            }
            let name = name.to_vec();
            let function = FunctionRef::of(lua);
            Registered { name, description: None, flags: Flags::default(), function }
        }
        _ => return fail("wrong number of arguments to server.register_function"),
    };
    lua.run_state().registered.push(registered);
    Ok(0)
}

/// Reads the named arguments from the table in argument 1.
fn read_named_arguments(lua: &mut Lua) -> Result<Registered, LuaError> {
    let fail = |text: &'static str| Err(LuaError::Table(text.into()));
    let (mut name, mut description, mut flags, mut callback) = (None, None, Flags::default(), None);
    lua.push_nil();
    while lua.next(1) {
        let key = lua.bytes(2).unwrap_or_default().to_ascii_lowercase();
        match (lua.kind(2), key.as_slice()) {
            (Kind::String, b"function_name") => match lua.text(3) {
                Some(text) => name = Some(text.to_vec()),
                None => {
                    return fail("function_name argument given to server.register_function must be a string");
                }
            },
            (Kind::String, b"description") => match lua.text(3) {
                Some(text) => description = Some(text.to_vec()),
                None => {
                    return fail("description argument given to server.register_function must be a string");
                }
            },
            (Kind::String, b"callback") => {
                if lua.kind(3) != Kind::Function {
                    return fail("callback argument given to server.register_function must be a function");
                }
                callback = lua.bytes(2).and_then(|key| String::from_utf8(key.to_vec()).ok());
            }
            (Kind::String, b"flags") => {
                if lua.kind(3) != Kind::Table {
                    return fail(
                        "flags argument to server.register_function must be a table representing function flags",
                    );
                }
                flags = read_flags(lua)?;
            }
            _ => return fail("unknown argument given to server.register_function"),
        }
        lua.set_top(2);
    }
    let Some(name) = name else {
        return fail("server.register_function must get a function name argument");
    };
    let Some(callback) = callback else {
        return fail("server.register_function must get a callback argument");
    };
    // Stored last: errors above would leak it.
    lua.field(1, &callback);
    let function = FunctionRef::of(lua);
    Ok(Registered { name, description, flags, function })
}

/// Reads the flags in the table at stack index 3.
fn read_flags(lua: &mut Lua) -> Result<Flags, LuaError> {
    let mut flags = Flags::default();
    for i in 1.. {
        lua.raw_get_at(3, i);
        match lua.kind(-1) {
            Kind::Nil => break,
            Kind::String if flags.add(&lua.bytes(-1).unwrap_or_default().to_ascii_lowercase()) => {}
            _ => return Err(LuaError::Table("unknown flag given".into())),
        }
        lua.pop(1);
    }
    Ok(flags)
}
