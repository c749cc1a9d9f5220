//! The process title (`set-proc-title`). It replaces the arguments that `ps` shows, which may contain passwords.
//!
//! Linux reads `/proc/<pid>/cmdline` from the memory in which it passed the arguments, so the title overwrites that memory.
//! This needs `unsafe`. The environment variables follow the arguments there. The first few are moved to the heap, so that a
//! title can be longer than the arguments were.
#![allow(unsafe_code)]

use std::ffi::{CStr, CString, c_char};
use std::path::Path;
use std::sync::{Mutex, PoisonError};
use tanist_config::ServerConfig;
use tanist_text::lossless;

/// A process with this environment variable keeps its arguments. `tanist up` identifies its members by them.
pub const KEEP_ARGUMENTS_VARIABLE: &str = "TANIST_KEEP_ARGUMENTS";

/// Space for the title that is made if the arguments have less, in bytes.
const MIN_SPACE: usize = 1024;

unsafe extern "C" {
    /// The first argument, in its original place.
    static program_invocation_name: *mut c_char;
    static mut environ: *mut *mut c_char;
}

/// The title of this process, once [`start`] has taken the memory.
static TITLE: Mutex<Option<Title>> = Mutex::new(None);

struct Title {
    memory: &'static mut [u8],
    /// Number of bytes at the start of `memory` that have arguments or a title.
    used: usize,
    program: String,
    mode: &'static str,
    config_file: String,
}

/// Replaces the arguments by the title, unless the configuration disables that. `mode` is `{server-mode}`.
///
/// Call it before other threads start, or the title is limited to the space of the arguments.
///
/// # Safety
/// From now on no thread reads the arguments, as [`std::env::args_os`] does: [`follow`] may write there at any time.
pub unsafe fn start(config: &ServerConfig, config_file: Option<&Path>, mode: &'static str) {
    let mut title = TITLE.lock().unwrap_or_else(PoisonError::into_inner);
    if !config.set_proc_title || std::env::var_os(KEEP_ARGUMENTS_VARIABLE).is_some() || title.is_some() {
        return;
    }
    let arguments: Vec<_> = std::env::args_os().map(|argument| argument.into_encoded_bytes()).collect();
    // SAFETY: there is no title yet, and the caller guarantees that the arguments are not read again.
    let Some((memory, used)) = (unsafe { take_memory(&arguments) }) else {
        return tracing::warn!("Can't set the process title: the list of processes shows the arguments");
    };
    let config_file = config_file.map_or(&b"-"[..], |file| file.as_os_str().as_encoded_bytes());
    // `tanist server` is a program like `tanist-server`.
    let has_role = arguments.get(1).is_some_and(|word| matches!(&word[..], b"server" | b"sentinel"));
    let program = lossless::text(&arguments[..=usize::from(has_role)].join(&b' '));
    let config_file = lossless::text(config_file);
    title.insert(Title { memory, used, program, mode, config_file }).show(config);
}

/// Replaces each argument by what `mask` makes of it, cut to its length. Does nothing once another thread has started.
pub fn mask_arguments(mask: fn(&str) -> String) {
    let arguments: Vec<_> = std::env::args_os().map(|argument| argument.into_encoded_bytes()).collect();
    let masked = Vec::from_iter(arguments.iter().map(|argument| mask(&lossless::text(argument))));
    let is_unchanged = arguments.iter().zip(&masked).all(|(old, new)| *old == *lossless::bytes(new));
    if is_unchanged || !is_only_thread() || TITLE.lock().is_ok_and(|title| title.is_some()) {
        return;
    }
    // SAFETY: there is neither a title nor another thread, and the memory is not used after this function. Each argument stays
    // a C string in its place.
    let Some((mut memory, _)) = (unsafe { take_memory(&arguments) }) else { return };
    for (old, new) in arguments.iter().zip(&masked) {
        let new = lossless::bytes(new);
        let (length, (place, rest)) = (new.len().min(old.len()), memory.split_at_mut(old.len() + 1));
        place.fill(0);
        place[..length].copy_from_slice(&new[..length]);
        memory = rest;
    }
}

fn is_only_thread() -> bool {
    std::fs::read_dir("/proc/self/task").is_ok_and(|threads| threads.count() == 1)
}

/// Updates the title after a change of the configuration.
pub fn follow(config: &ServerConfig) {
    if let Some(title) = TITLE.lock().unwrap_or_else(PoisonError::into_inner).as_mut() {
        title.show(config);
    }
}

impl Title {
    fn show(&mut self, config: &ServerConfig) {
        let text = self.text(config);
        let text = lossless::bytes(&text);
        // The last byte stays zero. The kernel continues after the arguments up to a zero, if they do not end with one.
        let length = text.len().min(self.memory.len() - 1);
        self.used = self.used.max(length + 1);
        self.memory[..length].copy_from_slice(&text[..length]);
        self.memory[length..self.used].fill(0);
    }

    /// Fills in `proc-title-template`, which was checked when it was set.
    fn text(&self, config: &ServerConfig) -> String {
        let host = config.bind.first().map_or("*", String::as_str);
        let (mut text, mut rest) = (String::new(), config.proc_title_template.as_str());
        while let Some((before, after)) = rest.split_once('{') {
            text.push_str(before);
            let (name, after) = match after.strip_prefix('{') {
                Some(after) => ("{", after),
                None => after.split_once('}').unwrap_or((after, "")),
            };
            text.push_str(&match name {
                "title" => self.program.clone(),
                "listen-addr" if config.main_port() == 0 => format!("unixsocket:{}", config.unixsocket),
                "listen-addr" => format!("{host}:{}", config.main_port()),
                "server-mode" => self.mode.to_owned(),
                "config-file" => self.config_file.clone(),
                "unixsocket" => config.unixsocket.clone(),
                "port" => config.port.to_string(),
                "tls-port" => config.tls_port.to_string(),
                "host" => host.to_owned(),
                "pid" => std::process::id().to_string(),
                literal => literal.to_owned(),
            });
            rest = after;
        }
        (text + rest).trim_matches(' ').to_owned()
    }
}

/// Returns the memory for the title, and how much of it the arguments use. `None` if they are not where Linux puts them.
///
/// # Safety
/// Nothing else uses the memory while the result does.
unsafe fn take_memory(arguments: &[Vec<u8>]) -> Option<(&'static mut [u8], usize)> {
    // SAFETY: the C library sets this pointer before `main`, and nothing changes it.
    let start = unsafe { program_invocation_name };
    if start.is_null() || arguments.is_empty() {
        return None;
    }
    let mut used = 0;
    for argument in arguments {
        // SAFETY: `start` is a C string. The earlier arguments were found at their places, and the kernel puts the next
        // argument, a variable or the program's path after each of them.
        let found = unsafe { CStr::from_ptr(start.add(used)) };
        if found.to_bytes() != argument {
            return None;
        }
        used += argument.len() + 1;
    }
    let mut length = used;
    // SAFETY: `environ` is a list of C strings that ends with a null pointer, and no other thread exists that could use it.
    // Only strings that directly follow the memory so far are added to it, after their entries point to copies.
    unsafe {
        let mut entry = if is_only_thread() { environ } else { std::ptr::null_mut() };
        while length < MIN_SPACE && !entry.is_null() && *entry == start.add(length) {
            let copy = CString::from(CStr::from_ptr(*entry));
            length += copy.as_bytes_with_nul().len();
            *entry = copy.into_raw();
            entry = entry.add(1);
        }
    }
    // SAFETY: the bytes are on the first stack, which is writable and lives as long as the process. `start` takes them only
    // once. They always end with a zero, so the pointers to arguments that the libraries keep remain valid C strings.
    Some((unsafe { std::slice::from_raw_parts_mut(start.cast(), length) }, used))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn title(memory: &[u8], used: usize) -> Title {
        let (program, config_file) = ("redis-server".to_owned(), "/etc/a.conf".to_owned());
        Title { memory: memory.to_vec().leak(), used, program, mode: "", config_file }
    }

    #[test]
    fn template_is_filled_in() {
        let mut config = ServerConfig::default();
        assert_eq!(title(b"", 0).text(&config), "redis-server *:6379");
        (config.port, config.unixsocket) = (0, "{port}.sock".to_owned());
        assert_eq!(title(b"", 0).text(&config), "redis-server unixsocket:{port}.sock");
        (config.tls_port, config.proc_title_template) =
            (7, "{{a} {listen-addr} {port} {config-file}!".to_owned());
        assert_eq!(title(b"", 0).text(&config), "{a} *:7 0 /etc/a.conf!");
    }

    #[test]
    fn title_erases_the_arguments_and_is_cut_to_the_space() {
        let mut title = title(b"a\0secret\0B=c\0", 9);
        let mut show = |template: &str| {
            title.show(&ServerConfig { proc_title_template: template.to_owned(), ..ServerConfig::default() });
            title.memory.to_vec()
        };
        assert_eq!(show("x"), b"x\0\0\0\0\0\0\0\0B=c\0");
        assert_eq!(show("{title} {port}"), b"redis-server\0");
        assert_eq!(show("y"), b"y\0\0\0\0\0\0\0\0\0\0\0\0");
    }
}
