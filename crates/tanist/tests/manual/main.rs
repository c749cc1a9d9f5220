//! Generates the references of the command line and the rules, the manual pages and the shell completions from the program, and checks that
//! the files in the repository are current. With `UPDATE_MANUAL=1`, it writes them instead.
//!
//! The files are committed so that neither the program nor the build of a package needs the generators.

mod recovery;
mod reference;
mod rules;

use std::collections::BTreeMap;
use std::path::Path;
use std::{env, fs};

use clap::Command;
use clap::builder::PossibleValue;
use clap_complete::Shell;
use clap_mangen::Man;

/// Directories that contain only generated files.
const DIRECTORIES: [&str; 2] = ["deploy/man", "deploy/completions"];

/// Returns the contents of each generated file by its path in the repository.
fn generate() -> BTreeMap<String, Vec<u8>> {
    // The generated files must not change with each commit.
    let mut tanist = tanist::cli::command().version(env!("CARGO_PKG_VERSION")).disable_help_subcommand(true);
    let mut files = BTreeMap::new();
    for shell in [Shell::Bash, Shell::Fish, Shell::Zsh] {
        files.insert(format!("deploy/completions/tanist.{shell}"), completions(shell, &tanist).into_bytes());
    }
    tanist.build();
    files.insert("docs/reference/command-line.md".to_owned(), reference::page(&tanist).into_bytes());
    files.insert("docs/reference/recovery.md".to_owned(), recovery::page().into_bytes());
    files.insert("docs/reference/rules.md".to_owned(), rules::page().into_bytes());
    files.extend(reference::commands(&tanist).chain([&tanist]).map(manual_page));
    files
}

fn completions(shell: Shell, tanist: &Command) -> String {
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut tanist.clone(), "tanist", &mut script);
    let script = String::from_utf8(script).unwrap();
    match shell {
        // With two colons, zsh completes no file as the first argument of `server` or `restore`.
        Shell::Zsh => script.replace("'*::", "'*:"),
        // The generator leaves out the values of positional arguments, such as the faults of a drill.
        Shell::Fish => script + &tanist.get_subcommands().filter_map(fish_values).collect::<String>(),
        _ => script,
    }
}

fn fish_values(command: &Command) -> Option<String> {
    let values = command.get_positionals().next()?.get_possible_values();
    let names: Vec<&str> = values.iter().map(PossibleValue::get_name).collect();
    let condition = format!("__fish_tanist_using_subcommand {}", command.get_name());
    (!names.is_empty())
        .then(|| format!("complete -c tanist -n \"{condition}\" -f -a \"{}\"\n", names.join(" ")))
}

fn manual_page(command: &Command) -> (String, Vec<u8>) {
    let page = Man::new(command.clone()).source("Tanist");
    let mut text = Vec::new();
    page.render(&mut text).unwrap();
    text.extend(b".SH \"SEE ALSO\"\nThe manual in /usr/share/doc/tanist/docs\n");
    (format!("deploy/man/{}", page.get_filename()), text)
}

#[test]
fn generated_files_are_current() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let files = generate();
    if env::var_os("UPDATE_MANUAL").is_some() {
        for directory in DIRECTORIES.map(|directory| root.join(directory)) {
            let _ = fs::remove_dir_all(&directory);
            fs::create_dir(&directory).unwrap();
        }
        for (path, contents) in &files {
            fs::write(root.join(path), contents).unwrap();
        }
    }
    let mut paths: Vec<String> = files.keys().cloned().collect();
    for directory in DIRECTORIES {
        let entries = fs::read_dir(root.join(directory)).into_iter().flatten().flatten();
        let found = entries.map(|entry| format!("{directory}/{}", entry.file_name().display()));
        paths.extend(found.filter(|path| !files.contains_key(path)));
    }
    paths.retain(|path| fs::read(root.join(path)).ok().as_ref() != files.get(path));
    assert!(
        paths.is_empty(),
        "{paths:?} do not match the program. Regenerate them with: UPDATE_MANUAL=1 cargo test -p tanist --test manual"
    );
}
