//! Script and function commands.

pub(crate) mod cache;
pub(crate) mod eval;
pub(crate) mod function;
pub(crate) mod payload;

use crate::commands::prelude::*;
use crate::node::Node;
use crate::output::Outputs;
use tanist_scripting::Policy;

pub(super) const FILES: &[&[TableEntry]] =
    &[cache::COMMANDS, eval::COMMANDS, function::COMMANDS, payload::COMMANDS];

const FLUSH_TYPE: Arg = Arg::one_of("flush-type", &[Arg::word("ASYNC"), Arg::word("SYNC")]).optional();

impl Node {
    /// The code of all function libraries.
    pub(crate) fn library_codes(&self) -> Vec<Vec<u8>> {
        self.scripting.libraries.iter().map(|library| library.code.to_vec()).collect()
    }

    /// Replaces all function libraries.
    ///
    /// # Errors
    /// If one of them cannot be loaded; then nothing has changed.
    pub(crate) fn replace_libraries(&mut self, codes: &[Vec<u8>], outs: &mut Outputs) -> Result<(), String> {
        if codes.is_empty() {
            self.scripting.libraries.flush();
            return Ok(());
        }
        let restored = self.scripting.libraries.restore(codes, Policy::Flush);
        self.log_library_output(outs);
        restored
    }

    /// Checks that [`Node::replace_libraries`] would succeed.
    ///
    /// # Errors
    /// Why one of them cannot be loaded.
    pub(crate) fn check_libraries(&mut self, codes: &[Vec<u8>], outs: &mut Outputs) -> Result<(), String> {
        let checked = self.scripting.libraries.check(codes);
        self.log_library_output(outs);
        checked
    }

    /// Adds function libraries. `replace`: replaces existing ones of the same name, otherwise they are an
    /// error.
    ///
    /// # Errors
    /// If one of them cannot be loaded; then nothing has changed.
    pub(crate) fn add_libraries(
        &mut self,
        codes: &[Vec<u8>],
        replace: bool,
        outs: &mut Outputs,
    ) -> Result<(), String> {
        let policy = if replace { Policy::Replace } else { Policy::Append };
        let restored = self.scripting.libraries.restore(codes, policy);
        self.log_library_output(outs);
        restored
    }

    /// Writes the log lines that libraries produced while they were loaded.
    fn log_library_output(&mut self, outs: &mut Outputs) {
        for (level, text) in self.scripting.libraries.take_lines() {
            crate::scripting::log_line(outs, level, &text);
        }
    }
}

/// Error if a subcommand gets too many arguments.
fn wrong_subcommand(container: &str, name: &[u8]) -> Error {
    let name = String::from_utf8_lossy(name).replace(['\r', '\n'], " ");
    Error::new(format!(
        "ERR unknown subcommand or wrong number of arguments for '{name}'. Try {container} HELP."
    ))
}

/// Checks an optional `SYNC` or `ASYNC`. Both do the same: the Lua state is freed at once.
fn flush_mode(word: Option<&[u8]>, too_many: bool, error: &'static str) -> Result<(), Error> {
    match word.map(<[u8]>::to_ascii_lowercase).as_deref() {
        None | Some(b"sync" | b"async") if !too_many => Ok(()),
        _ => Err(Error::new(error)),
    }
}

/// Handles `SCRIPT KILL` and `FUNCTION KILL`.
fn kill(ctx: &mut Ctx<'_>, purpose: tanist_scripting::Purpose) -> Result<(), Error> {
    ctx.node.scripting.kill_script(purpose)?;
    ctx.reply().ok();
    Ok(())
}
