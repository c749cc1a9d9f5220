//! Reads the configuration.
//!
//! Sources are read in Redis' order: the file, standard input, then the options of the command line.

use std::io::Read;
use std::path::{Path, PathBuf};
use tanist_config::file::ConfigFile;
use tanist_config::{CommandLine, Loaded};
use tanist_runtime::config_dir::ConfigDir;
use tanist_runtime::durable;
use tanist_text::lossless;

/// A configuration and its sources.
#[derive(Debug, Default)]
pub(crate) struct Options {
    pub(crate) loaded: Loaded,
    /// Absolute path of the file; `CONFIG REWRITE` writes to it.
    pub(crate) file: Option<PathBuf>,
    /// Text read from standard input.
    pub(crate) stdin: Option<Vec<u8>>,
}

impl Options {
    /// Reads the configuration for this command line. The error is the text for the user.
    pub(crate) fn read(line: &CommandLine) -> Result<Options, String> {
        let mut options = Options::default();
        let mut file = Vec::new();
        if let Some(name) = &line.file {
            let failed = |error| cannot_open(name, &error);
            let path = std::path::absolute(lossless::path(name)).map_err(failed)?;
            file = durable::read_text(&path).map_err(failed)?;
            options.file = Some(path);
        }
        if line.stdin {
            let mut text = Vec::new();
            std::io::stdin().read_to_end(&mut text).map_err(|error| cannot_open("-", &error))?;
            options.stdin = Some(text);
        }
        let text = line.text(&file, options.stdin.as_deref().unwrap_or_default());
        options.loaded = Options::load(options.file.as_deref(), &text)?;
        // They may include files too. `dir` comes first, because those are relative to it.
        let dir = format!(
            "dir {}\n",
            tanist_text::words::quote(&tanist_text::lossless::bytes(&options.loaded.config.dir))
        );
        let alone = |start: &str| {
            Options::load(
                options.file.as_deref(),
                &line.text(start.as_bytes(), options.stdin.as_deref().unwrap_or_default()),
            )
        };
        let seen = alone("").or_else(|_| alone(&dir)).map(|loaded| loaded.seen).unwrap_or_default();
        let own_lines = ConfigFile::parse(&line.text(&[], options.stdin.as_deref().unwrap_or_default()));
        let includes = own_lines.is_ok_and(|lines| lines.statements().any(|line| line.name == "include"));
        let config = &mut options.loaded.config;
        let dir = std::path::absolute(lossless::path(&config.dir)).ok().filter(|_| seen.contains_key("dir"));
        config.lists.dir_option = dir.map(|dir| lossless::text(dir.as_os_str().as_encoded_bytes()));
        config.lists.options = seen.into_keys().chain(includes.then_some("include")).collect();
        Ok(options)
    }

    /// Parses configuration text. Relative paths in it are resolved against the directory of `file`.
    pub(crate) fn load(file: Option<&Path>, text: &[u8]) -> Result<Loaded, String> {
        let base = ConfigDir::of(file, text);
        let mut loaded =
            Loaded::read(text, &mut |pattern| base.include(pattern)).map_err(|error| error.to_string())?;
        loaded.config.dir = base.resolve(&loaded.config.dir);
        Ok(loaded)
    }
}

fn cannot_open(name: &str, error: &std::io::Error) -> String {
    format!("Can't read the configuration file '{name}': {}", tanist_runtime::listen::describe(error))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unknown_directive_is_quoted_in_the_error() {
        let line = CommandLine::parse(&["--nonsense", "1"]);
        let error = Options::read(&line).unwrap_err();
        assert!(
            error.contains("\n>>> 'nonsense \"1\"'\nUnknown directive or wrong number of arguments"),
            "{error}"
        );
    }

    #[test]
    fn include_pattern_without_matches_is_accepted() {
        let line = CommandLine::parse(&["--include", "/nonexistent/*.conf", "--port", "7000"]);
        assert_eq!(Options::read(&line).unwrap().loaded.config.port, 7000);
        assert!(Options::read(&CommandLine::parse(&["--include", "/nonexistent/a.conf"])).is_err());
    }
}
