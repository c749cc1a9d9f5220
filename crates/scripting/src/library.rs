//! Function libraries: `FUNCTION LOAD`, `RESTORE` and `DELETE`.
//!
//! Loading a library runs its code once, which registers its functions. A failed load changes nothing.

use crate::engine::{Engine, FunctionRef, Purpose, ScriptRequest, ScriptResponse, Step, Versions};
use crate::flags::{self, Flags};
use hashbrown::{HashMap, HashSet};
use std::collections::BTreeMap;

/// Maximum number of instruction slices for loading one library. Counted, not timed, so that all nodes agree
/// on the result.
const MAX_LOAD_SLICES: usize = 500;

/// A registered function.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Function {
    /// Name, in its original case.
    pub name: Vec<u8>,
    /// The description given at registration.
    pub description: Option<Vec<u8>>,
    /// Flags given at registration.
    pub flags: Flags,
    /// The compiled function.
    pub function: FunctionRef,
}

/// A loaded library.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Library {
    /// Name from the `#!` line.
    pub name: Vec<u8>,
    /// Source code, including the `#!` line.
    pub code: Box<[u8]>,
    /// Functions, sorted by name.
    pub functions: Vec<Function>,
}

/// A log line: level (0 to 3) and text.
pub type Line = (u8, Vec<u8>);

/// The text of an error reply.
pub type LoadError = String;

/// How `FUNCTION RESTORE` treats the existing libraries.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Policy {
    /// Deletes them all.
    Flush,
    /// Keeps them; fails if a name is taken.
    #[default]
    Append,
    /// Replaces those of the same names.
    Replace,
}

/// A function in the index of all libraries.
#[derive(Debug)]
struct Indexed {
    function: FunctionRef,
    flags: Flags,
    library: Box<[u8]>,
}

/// All libraries and the Lua state that runs their functions.
#[derive(Debug)]
pub struct Libraries {
    engine: Option<Box<Engine>>,
    /// Whether a run has taken the state, see [`Libraries::take_engine`].
    engine_in_use: bool,
    versions: Versions,
    libraries: BTreeMap<Vec<u8>, Library>,
    /// Functions of all libraries, by lowercase name.
    functions: HashMap<Vec<u8>, Indexed>,
    bytes: usize,
    /// Log lines written by libraries while they were loaded.
    lines: Vec<Line>,
}

impl Libraries {
    /// Creates an empty set of libraries.
    #[must_use]
    pub fn new(versions: Versions) -> Libraries {
        Libraries {
            engine: None,
            engine_in_use: false,
            versions,
            libraries: BTreeMap::new(),
            functions: HashMap::new(),
            bytes: 0,
            lines: Vec::new(),
        }
    }

    fn engine(&mut self) -> Result<&mut Engine, LoadError> {
        if self.engine.is_none() && !self.engine_in_use {
            let engine = Engine::new(Purpose::Functions, self.versions);
            self.engine =
                Some(Box::new(engine.map_err(|error| format!("ERR No memory for functions: {error}"))?));
        }
        self.engine.as_deref_mut().ok_or_else(|| "ERR a function is running".into())
    }

    /// `FUNCTION LOAD`. Returns the library's name.
    ///
    /// # Errors
    /// The text of an error reply; nothing has changed.
    pub fn load(&mut self, code: &[u8], replace: bool) -> Result<Vec<u8>, LoadError> {
        let name = flags::library_name(code)?;
        if !replace && self.libraries.contains_key(&name) {
            let name = String::from_utf8_lossy(&name);
            return Err(format!("ERR Library '{name}' already exists"));
        }
        let library = self.build(name.clone(), code)?;
        let replaced = |other: &[u8]| other == name;
        if let Some(taken) = self.taken(&library, replaced) {
            let error = format!("ERR Function {} already exists", String::from_utf8_lossy(&taken));
            self.drop_functions(&library.functions);
            return Err(error);
        }
        self.remove(&name);
        self.insert(library);
        Ok(name)
    }

    /// `FUNCTION RESTORE`, or loading a snapshot: adds all of these libraries or none.
    ///
    /// # Errors
    /// The text of an error reply; nothing has changed.
    pub fn restore(&mut self, codes: &[Vec<u8>], policy: Policy) -> Result<(), LoadError> {
        let staged = self.stage_all(codes, policy)?;
        if policy == Policy::Flush {
            for name in self.libraries.keys().cloned().collect::<Vec<_>>() {
                self.remove(&name);
            }
        }
        for library in staged {
            self.remove(&library.name);
            self.insert(library);
        }
        Ok(())
    }

    /// Checks that these libraries could replace all others, and changes nothing.
    ///
    /// # Errors
    /// The text of an error reply.
    pub fn check(&mut self, codes: &[Vec<u8>]) -> Result<(), LoadError> {
        self.stage_all(codes, Policy::Flush)?
            .iter()
            .for_each(|library| self.drop_functions(&library.functions));
        Ok(())
    }

    /// Builds all libraries to restore, or none.
    fn stage_all(&mut self, codes: &[Vec<u8>], policy: Policy) -> Result<Vec<Library>, LoadError> {
        let (mut staged, mut names) = (Vec::new(), HashSet::new());
        let result = codes.iter().try_for_each(|code| {
            let library = self.stage(code, policy, &mut names)?;
            staged.push(library);
            Ok(())
        });
        if let Err(error) = result.and_then(|()| self.check_staged(policy, &staged, &names)) {
            for library in staged {
                self.drop_functions(&library.functions);
            }
            return Err(error);
        }
        Ok(staged)
    }

    /// Builds one of the libraries to restore, and adds its name to `names`.
    fn stage(
        &mut self,
        code: &[u8],
        policy: Policy,
        names: &mut HashSet<Vec<u8>>,
    ) -> Result<Library, LoadError> {
        let name = flags::library_name(code)?;
        let clashes = policy == Policy::Append && self.libraries.contains_key(&name);
        if clashes || !names.insert(name.clone()) {
            return Err(format!("ERR Library {} already exists", String::from_utf8_lossy(&name)));
        }
        self.build(name, code)
    }

    /// Checks that no function name of the libraries to restore is taken.
    fn check_staged(
        &self,
        policy: Policy,
        staged: &[Library],
        names: &HashSet<Vec<u8>>,
    ) -> Result<(), LoadError> {
        let replaced = |other: &[u8]| policy == Policy::Flush || names.contains(other);
        let mut seen = HashSet::new();
        for library in staged {
            let twice = library
                .functions
                .iter()
                .find(|f| !seen.insert(f.name.to_ascii_lowercase()))
                .map(|f| f.name.clone());
            if let Some(taken) = twice.or_else(|| self.taken(library, replaced)) {
                return Err(format!("ERR Function {} already exists", String::from_utf8_lossy(&taken)));
            }
        }
        Ok(())
    }

    /// Returns a function name of `library` that another library uses, except for libraries that will be
    /// `replaced`.
    fn taken(&self, library: &Library, replaced: impl Fn(&[u8]) -> bool) -> Option<Vec<u8>> {
        library.functions.iter().find_map(|new| {
            let other = &self.functions.get(&new.name.to_ascii_lowercase())?.library;
            let other = self.libraries.get(&**other).filter(|other| !replaced(&other.name))?;
            other.functions.iter().find(|f| f.name.eq_ignore_ascii_case(&new.name)).map(|f| f.name.clone())
        })
    }

    /// Compiles and runs a library's code.
    fn build(&mut self, name: Vec<u8>, code: &[u8]) -> Result<Library, LoadError> {
        let body = code.iter().position(|&b| b == b'\n').map_or(code, |end| &code[end..]);
        let engine = self.engine()?;
        let main = engine.compile(body).map_err(|message| {
            format!("ERR Error compiling function: {}", String::from_utf8_lossy(&message))
        })?;
        engine.begin_load(main);
        let (ended, lines) = run_load(engine);
        engine.forget(main);
        let registered = engine.take_registered();
        let mut functions: Vec<Function> = registered
            .into_iter()
            .map(|r| Function {
                name: r.name,
                description: r.description,
                flags: r.flags,
                function: r.function,
            })
            .collect();
        self.lines.extend(lines);
        if let Err(error) = ended.and_then(|()| check_names(&functions)) {
            self.drop_functions(&functions);
            return Err(error);
        }
        functions.sort_by(|a, b| a.name.cmp(&b.name));
        Ok(Library { name, code: code.into(), functions })
    }

    fn drop_functions(&mut self, functions: &[Function]) {
        if let Some(engine) = &mut self.engine {
            functions.iter().for_each(|f| engine.forget(f.function));
        }
    }

    fn insert(&mut self, library: Library) {
        for f in &library.functions {
            self.functions.insert(
                f.name.to_ascii_lowercase(),
                Indexed { function: f.function, flags: f.flags, library: library.name[..].into() },
            );
        }
        self.bytes += size_of(&library);
        self.libraries.insert(library.name.clone(), library);
    }

    /// `FUNCTION DELETE`. Returns `false` if the library does not exist.
    pub fn remove(&mut self, name: &[u8]) -> bool {
        let Some(library) = self.libraries.remove(name) else { return false };
        for f in &library.functions {
            self.functions.remove(&f.name.to_ascii_lowercase());
        }
        self.bytes -= size_of(&library);
        self.drop_functions(&library.functions);
        true
    }

    /// `FUNCTION FLUSH`: deletes all libraries and the Lua state with its data.
    pub fn flush(&mut self) {
        *self = Libraries::new(self.versions);
    }

    /// Finds a function by its case-insensitive name.
    #[must_use]
    pub fn find(&self, function: &[u8]) -> Option<(FunctionRef, Flags)> {
        let found = match function.iter().any(u8::is_ascii_uppercase) {
            true => self.functions.get(&function.to_ascii_lowercase()),
            false => self.functions.get(function),
        };
        found.map(|found| (found.function, found.flags))
    }

    /// All libraries, sorted by name.
    pub fn iter(&self) -> impl Iterator<Item = &Library> {
        self.libraries.values()
    }

    /// The number of libraries and of functions.
    #[must_use]
    pub fn count(&self) -> (usize, usize) {
        (self.libraries.len(), self.functions.len())
    }

    /// Memory in bytes of the Lua state, and of the libraries outside of it.
    #[must_use]
    pub fn memory(&self) -> (usize, usize) {
        (self.engine.as_ref().map_or(0, |engine| engine.memory()), self.bytes)
    }

    /// Takes the log lines written by libraries while they were loaded.
    pub fn take_lines(&mut self) -> Vec<Line> {
        std::mem::take(&mut self.lines)
    }

    /// Takes the Lua state for the duration of a run.
    pub fn take_engine(&mut self) -> Option<Box<Engine>> {
        self.engine_in_use = self.engine.is_some();
        self.engine.take()
    }

    /// Returns the Lua state after a run. It is dropped if `FUNCTION FLUSH` ran in the meantime.
    pub fn return_engine(&mut self, engine: Box<Engine>) {
        if std::mem::take(&mut self.engine_in_use) {
            self.engine = Some(engine);
        }
    }
}

/// Runs a library's code to its end. Also returns the lines that it logged.
fn run_load(engine: &mut Engine) -> (Result<(), LoadError>, Vec<Line>) {
    let (mut slices, mut lines, mut answer) = (0, Vec::new(), ScriptResponse::Continue);
    loop {
        answer = match engine.resume(answer) {
            Step::Done { failed: false } => return (Ok(()), lines),
            Step::Done { failed: true } => {
                let text = match slices > MAX_LOAD_SLICES {
                    true => "ERR FUNCTION LOAD timeout".into(),
                    false => String::from_utf8_lossy(engine.output()).into_owned(),
                };
                return (Err(format!("ERR Error registering functions: {text}")), lines);
            }
            Step::Asks(ScriptRequest::Pause) => {
                slices += 1;
                if slices > MAX_LOAD_SLICES { ScriptResponse::Kill } else { ScriptResponse::Continue }
            }
            Step::Asks(ScriptRequest::Log) => {
                if let ([level, text], _) = engine.request() {
                    lines.push((level.first().map_or(2, |b| b.wrapping_sub(b'0')), text.to_vec()));
                }
                ScriptResponse::Continue
            }
            // Libraries have no access to other requests while they are loaded.
            Step::Asks(_) => ScriptResponse::Continue,
        };
    }
}

/// Checks the names of the registered functions.
fn check_names(functions: &[Function]) -> Result<(), LoadError> {
    let mut seen = HashSet::new();
    for f in functions {
        if !flags::is_name(&f.name) {
            return Err("ERR Function names can only contain letters, numbers, or underscores(_) and must be at least \
                        one character long"
                .into());
        }
        if !seen.insert(f.name.to_ascii_lowercase()) {
            return Err("ERR Function already exists in the library".into());
        }
    }
    if functions.is_empty() { Err("ERR No functions registered".into()) } else { Ok(()) }
}

/// Estimates the memory in bytes of a library outside of the Lua state.
fn size_of(library: &Library) -> usize {
    let functions: usize = library
        .functions
        .iter()
        .map(|f| {
            std::mem::size_of::<Function>() + 2 * f.name.len() + f.description.as_ref().map_or(0, Vec::len)
        })
        .sum();
    std::mem::size_of::<Library>() + library.code.len() + 2 * library.name.len() + functions
}
