//! Loads a configuration from files and command line arguments.
//!
//! The order is Redis': the file, standard input, then `--name value ...` options as further lines; later
//! lines win. `include` is read where it occurs. This module opens no files: the caller passes bytes and a
//! reader for includes.

use std::collections::BTreeMap;
use std::path::Path;

use thiserror::Error;

use crate::choice::AppendFsync;
use crate::codec::Source;
use crate::defaults::DECISIVE;
use crate::directive::Directive;
use crate::file::{ConfigFile, Line, LineError, SourceLine, Statement};
use crate::foreign::{self, Verdict};
use crate::repeated_directives::{Origin, OtherDirective, Rename, UserLine, other_directive};
use crate::{ServerConfig, rewrite};
use tanist_text::lossless;
use tanist_text::words::quote;

/// Maximum depth of nested includes.
pub const MAX_INCLUDE_DEPTH: usize = 16;

/// The comment that ends the file in the text of [`CommandLine::text`].
const OPTIONS: &[u8] = b"# Standard input and options of the command line";

/// The error for a name that no release of Redis or Valkey had when this one was made.
const UNKNOWN: &str = "Unknown directive or wrong number of arguments. If it belongs to a later Redis or Valkey, or to a \
    module, remove this line to start without it";

/// An included file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Included {
    /// Path, for error messages.
    pub path: String,
    /// Content.
    pub bytes: Vec<u8>,
}

/// Reads the files of an `include` argument: a path, or a pattern that may match no files. The error is the
/// operating system's message.
pub type IncludeReader<'a> = dyn FnMut(&str) -> Result<Vec<Included>, String> + 'a;

/// Why a configuration could not be loaded.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum LoadError {
    /// A line is invalid.
    #[error(transparent)]
    Line(#[from] LineError),
    /// An included file could not be read.
    #[error("Can't read the configuration file '{path}': {reason}")]
    Open {
        /// The path or pattern.
        path: String,
        /// The operating system's message.
        reason: String,
    },
}

/// A loaded configuration.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Loaded {
    /// The values.
    pub config: ServerConfig,
    /// The directives set by some line (by main name), and the last line of each.
    pub seen: BTreeMap<&'static str, SourceLine>,
    /// Warnings about directives that are accepted without effect.
    pub warnings: Vec<String>,
}

/// Parsed command line arguments.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CommandLine {
    /// The configuration file, if the first argument is one.
    pub file: Option<String>,
    /// `-` was given: read more configuration from standard input.
    pub stdin: bool,
    /// `--sentinel` was given.
    pub sentinel: bool,
    /// The options, written as lines of a configuration file.
    pub lines: String,
}

impl CommandLine {
    /// Parses the arguments after the program name: `[file] [-] [--name value ...] ... [-]`. The argument
    /// after a name is always a value, even if it starts with `--`. Name and values may share one argument.
    pub fn parse<S: AsRef<str>>(args: &[S]) -> CommandLine {
        let mut line = CommandLine::default();
        let mut args = args.iter().map(AsRef::as_ref).peekable();
        if let Some(first) = args.next_if(|a| !a.starts_with('-')) {
            line.file = Some(first.to_owned());
        }
        let mut expects_value = false;
        while let Some(arg) = args.next() {
            match arg.strip_prefix("--").filter(|_| !expects_value) {
                Some("sentinel") => line.sentinel = true,
                Some(option) => {
                    line.break_line();
                    line.lines.push_str(option);
                    // `--save` without a value means no save points, as in Redis.
                    let ends = args.peek().is_none_or(|next| next.starts_with("--"));
                    let empty = option.eq_ignore_ascii_case("save") && ends;
                    expects_value = !option.trim_end().contains(char::is_whitespace) && !empty;
                }
                // After options, `-` counts only as the last argument; elsewhere it may be a value.
                None if arg == "-" && (line.lines.is_empty() || !expects_value && args.peek().is_none()) => {
                    line.stdin = true;
                }
                None => {
                    if !line.lines.is_empty() {
                        line.lines.push(' ');
                    }
                    line.lines.push_str(&quote(&lossless::bytes(arg)));
                    expects_value = false;
                }
            }
        }
        line
    }

    fn break_line(&mut self) {
        if !self.lines.is_empty() {
            self.lines.push('\n');
        }
    }

    /// Joins the file, standard input and the options into one configuration text.
    pub fn text(&self, file: &[u8], stdin: &[u8]) -> Vec<u8> {
        let mut text = file.to_vec();
        for more in [stdin, &*lossless::bytes(&self.lines)] {
            if !more.is_empty() {
                // The comment takes an empty line, so the lines keep their numbers.
                if text.ends_with(b"\n") {
                    text.extend_from_slice(OPTIONS);
                }
                text.push(b'\n');
                text.extend_from_slice(more);
            }
        }
        text
    }
}

/// The warning about a directive that has no effect.
pub fn without_effect(name: &str) -> String {
    // Users rely on these, so the warning says what is missing.
    let consequence = match name {
        "tls-dh-params-file" => ": keys are exchanged with elliptic curves, which need no parameters",
        "cluster-replica-priority" => ": use 'replica-priority'",
        _ => "",
    };
    format!("'{name}' is accepted but has no effect in this version{consequence}")
}

impl Loaded {
    /// Whether the last `replicaof` is `replicaof no one`.
    #[must_use]
    pub fn declares_primary(&self) -> bool {
        self.seen.contains_key("replicaof") && self.config.replicaof.is_none()
    }

    /// Loads a configuration text; see [`CommandLine::text`].
    ///
    /// # Errors
    /// The first invalid line, or the first include that cannot be read.
    pub fn read(text: &[u8], includes: &mut IncludeReader<'_>) -> Result<Loaded, LoadError> {
        let mut loaded = Loaded::default();
        loaded.read_text(text, includes, 0)?;
        loaded.config.complete();
        let ineffective = loaded.config.without_effect();
        loaded.warnings.extend(ineffective.into_iter().map(without_effect));
        let config = &loaded.config;
        if config.appendonly && config.appendfsync == AppendFsync::Always && config.no_appendfsync_on_rewrite
        {
            let text = "'no-appendfsync-on-rewrite yes' suspends 'appendfsync always' during saves and rewrites: a power \
                        failure can lose the writes that are acknowledged in that time";
            loaded.warnings.push(text.to_owned());
        }
        Ok(loaded)
    }

    /// Returns the error message for a value that was found invalid after loading. Quotes the line that set it,
    /// if any.
    #[must_use]
    pub fn directive_error(&self, name: &str, reason: &str) -> String {
        match self.seen.get(name) {
            Some(source_line) => source_line.error(reason),
            None => format!("{name} '{}': {reason}", self.config.get(name).unwrap_or_default()),
        }
    }

    /// Resolves a path in the configuration: once `dir` was set, it is relative to that directory.
    fn resolved(&self, path: &str) -> String {
        match self.seen.contains_key("dir") {
            true => Path::new(&self.config.dir).join(path).to_string_lossy().into_owned(),
            false => path.to_owned(),
        }
    }

    fn read_text(
        &mut self,
        text: &[u8],
        includes: &mut IncludeReader<'_>,
        depth: usize,
    ) -> Result<(), LoadError> {
        let mut origin = if depth == 0 { Origin::File } else { Origin::Included };
        for line in &ConfigFile::parse(text)?.lines {
            match line {
                Line::Comment(text) if depth == 0 && text == OPTIONS => origin = Origin::Options,
                // Arguments of `user` may be any bytes, so they are not converted to text.
                Line::Statement(line) if is_user(line) => {
                    self.config.lists.users.push(UserLine::read(line, origin))
                }
                Line::Statement(line) => self.apply(line, includes, depth)?,
                Line::Comment(_) | Line::Blank => {}
            }
        }
        Ok(())
    }

    /// Applies a single line of a file that also has other directives, such as `sentinel.conf`.
    ///
    /// # Errors
    /// If the line is invalid or is an `include`.
    pub fn apply_line(&mut self, statement: &Statement) -> Result<(), LoadError> {
        if is_user(statement) {
            self.config.lists.users.push(UserLine::read(statement, Origin::File));
            return Ok(());
        }
        self.apply(statement, &mut |_| Err("include is not allowed here".to_owned()), 0)
    }

    fn apply(
        &mut self,
        statement: &Statement,
        includes: &mut IncludeReader<'_>,
        depth: usize,
    ) -> Result<(), LoadError> {
        match Directive::find(&statement.name) {
            Some(directive) => Ok(self.assign(directive, statement)?),
            None => self.apply_other(statement, includes, depth),
        }
    }

    fn assign(&mut self, directive: &Directive, statement: &Statement) -> Result<(), LineError> {
        let source = Source::File { again: self.seen.contains_key(directive.name) };
        let texts = statement.text_args();
        let args = match texts.iter().map(String::as_str).collect::<Vec<_>>().as_slice() {
            // Without arguments these directives are empty; all others need one.
            [] if matches!(directive.name, "save" | "shutdown-on-sigint" | "shutdown-on-sigterm") => vec![""],
            [] => return Err(LineError::at(statement, "wrong number of arguments")),
            // A single quoted argument may hold several: `--save "3600 1"`.
            [one] if directive.multi => one.split(' ').collect(),
            several => several.to_vec(),
        };
        let dir = match args.as_slice() {
            [path] if directive.name == "dir" && !path.is_empty() => Some(self.resolved(path)),
            _ => None,
        };
        let args = dir.as_deref().map_or(args, |dir| vec![dir]);
        self.config.assign(directive, &args, source).map_err(|e| LineError::at(statement, e.to_string()))?;
        self.seen.insert(directive.name, SourceLine::of(statement));
        Ok(())
    }

    fn apply_other(
        &mut self,
        line: &Statement,
        includes: &mut IncludeReader<'_>,
        depth: usize,
    ) -> Result<(), LoadError> {
        let bad = || LineError::at(line, "Unknown directive or wrong number of arguments");
        let args = line.text_args();
        let Some(other) = other_directive(&line.name) else {
            match foreign::verdict(&line.name, &args) {
                None => return Err(LineError::at(line, UNKNOWN).into()),
                Some(_) if args.is_empty() => return Err(bad().into()),
                Some(Verdict::Refused(why)) => return Err(LineError::at(line, why).into()),
                Some(Verdict::Warning(text)) => self.warnings.push(text),
                Some(Verdict::Harmless) => {}
            }
            return Ok(());
        };
        match (other, args.as_slice()) {
            (OtherDirective::Include, [pattern]) => return self.include(line, pattern, includes, depth),
            (OtherDirective::Rename, [old, new]) => {
                let source_line = SourceLine::of(line);
                self.config.lists.renames.push(Rename { old: old.clone(), new: new.clone(), source_line });
            }
            (OtherDirective::Module, [path, options @ ..]) => {
                for (directive, value) in crate::modules::directives_among(path, options) {
                    self.config
                        .set(directive, &[value])
                        .map_err(|error| LineError::at(line, error.to_string()))?;
                }
                self.warnings.extend(crate::modules::missing_commands(path));
                self.config.lists.modules.push(args);
            }
            (OtherDirective::Obsolete, [_]) => {}
            (OtherDirective::Sentinel, _) => {
                return Err(LineError::at(
                    line,
                    "this directive is for sentinels; start the file with tanist-sentinel",
                )
                .into());
            }
            _ => return Err(bad().into()),
        }
        Ok(())
    }

    fn include(
        &mut self,
        line: &Statement,
        pattern: &str,
        includes: &mut IncludeReader<'_>,
        depth: usize,
    ) -> Result<(), LoadError> {
        if depth >= MAX_INCLUDE_DEPTH {
            return Err(LineError::at(line, "includes are nested too deeply").into());
        }
        let open = |reason| LoadError::Open { path: pattern.to_owned(), reason };
        for file in includes(&self.resolved(pattern)).map_err(open)? {
            self.read_text(&file.bytes, includes, depth + 1)?;
        }
        Ok(())
    }
}

fn is_user(line: &Statement) -> bool {
    other_directive(&line.name) == Some(OtherDirective::User) && !line.args.is_empty()
}

/// Updates the file `old` with the values and users of `config`, for `CONFIG REWRITE`. A choice stays a choice, and a default
/// gets a line only if the new file would not have its value otherwise.
///
/// # Errors
/// If a line of `old` is invalid.
pub fn rewritten(config: &ServerConfig, old: &[u8]) -> Result<Vec<u8>, LineError> {
    rewritten_with(config, old, false)
}

/// Like [`rewritten`], but writes defaults too.
///
/// # Errors
/// If a line of `old` is invalid.
pub fn rewritten_whole(config: &ServerConfig, old: &[u8]) -> Result<Vec<u8>, LineError> {
    rewritten_with(config, old, true)
}

/// Appends to a rewritten file the settings that its included files would override. If they cannot be read, nothing is known
/// about them.
///
/// # Errors
/// If one of them names a primary although the node has none; all other settings are appended. `replicaof no one` would also
/// make it the primary after it has become a replica again.
pub fn override_includes(
    config: &ServerConfig,
    text: &mut Vec<u8>,
    includes: &mut IncludeReader<'_>,
) -> Result<(), &'static str> {
    let has_includes =
        ConfigFile::parse(text).is_ok_and(|file| file.statements().any(|s| s.name == "include"));
    let Some(Ok(loaded)) = has_includes.then(|| Loaded::read(text, includes)) else { return Ok(()) };
    let mut result = Ok(());
    for directive in Directive::all().iter().filter(|d| loaded.config.value(d) != config.value(d)) {
        let mut lines = (directive.lines)(config);
        match directive.name {
            "replicaof" if lines.is_empty() => {
                result = Err("an included file sets replicaof, but this node is a primary: remove that line")
            }
            name if lines.is_empty() => lines.push(format!("{name} \"\"")),
            // Save points add up.
            "save" if !config.save.is_empty() => lines.insert(0, "save \"\"".to_owned()),
            _ => {}
        }
        lines.iter().for_each(|line| text.extend([line.as_bytes(), b"\n"].concat()));
    }
    result
}

fn rewritten_with(config: &ServerConfig, old: &[u8], with_defaults: bool) -> Result<Vec<u8>, LineError> {
    let file = ConfigFile::parse(old)?;
    let mut rewriter = rewrite::Rewriter::new(&file, rewrite::SIGNATURE, key);
    let in_file = file.statements().filter_map(|line| Directive::find(&line.name)).map(|one| one.name);
    let default = config.defaults_after(in_file.chain(config.lists.chosen.iter().copied()));
    for directive in Directive::all() {
        rewriter.mark(directive.name);
        let default_lines = (directive.lines)(&default);
        let changed = config.value(directive) != default.value(directive)
            || DECISIVE.contains(&directive.name) && config.is_chosen(directive.name);
        for line in (directive.lines)(config) {
            let append = match directive.name {
                // Save lines replace the default save points, so either all are written or none.
                "save" => changed || file.statements().any(|s| s.name == "save"),
                // Each client class has its own line; a missing one means its default.
                LIMITS => !default_lines.contains(&line),
                _ => changed,
            };
            let key = if directive.name == LIMITS {
                class_key(line.split(' ').nth(1))
            } else {
                directive.name.into()
            };
            rewriter.put(&key, line, append || with_defaults);
        }
    }
    rewriter.mark("user");
    for user in &config.lists.users {
        rewriter.put("user", user.text(), true);
    }
    Ok(rewriter.finish())
}

const LIMITS: &str = "client-output-buffer-limit";

/// The name under which the rewrite matches a line.
fn key(statement: &Statement) -> String {
    match Directive::find(&statement.name) {
        Some(directive) if directive.name == LIMITS => {
            class_key(statement.args.first().and_then(|class| std::str::from_utf8(class).ok()))
        }
        Some(directive) => directive.name.to_owned(),
        None => statement.name.clone(),
    }
}

fn class_key(class: Option<&str>) -> String {
    let class = class.unwrap_or_default().to_ascii_lowercase();
    format!("{LIMITS} {}", class.replace("slave", "replica"))
}
