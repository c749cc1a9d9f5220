//! Recognizes the files in a directory of authorities that an operator or a tool has put aside.
//!
//! OpenSSL reads only the links that `openssl rehash` creates. Directories without such links work here too, so the name of a
//! file decides.

/// The extensions of the files that `openssl rehash` links.
const EXTENSIONS: [&str; 3] = [".crt", ".pem", ".cer"];

const MARKS: &str =
    "backup bak deleted disable disabled expired off old orig removed retired revoked save unused";

/// Returns whether a file with this name is not trusted.
pub(super) fn is_retired(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    if name.starts_with(['.', '#']) || name.ends_with('~') {
        return true;
    }
    // Some browsers add this extension to a download.
    let name = name.strip_suffix(".txt").unwrap_or(&name);
    if EXTENSIONS.iter().any(|extension| name.ends_with(extension)) || name.ends_with(".cert") {
        return false;
    }
    let continues = |extension: &&str| {
        name.split(extension).skip(1).any(|rest| !rest.starts_with(|c: char| c.is_ascii_alphabetic()))
    };
    let mut words = name.split(|c: char| !c.is_ascii_alphabetic()).skip(1);
    EXTENSIONS.iter().any(continues) || words.any(|word| MARKS.split(' ').any(|mark| mark == word))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_names_that_were_put_aside_are_retired() {
        for name in "a.crt.disabled a.pem.2024 a.CRT-x a.crt.dpkg-old a.crt~ .a.crt #a.crt# a.bak a_old 5ed36f99.0.off".split(' ') {
            assert!(is_retired(name), "{name}");
        }
        for name in
            "a.crt a.crt.pem a.pem.txt a.cert old.crt a-old.pem ca ca-cert a.certs ca.example.com 5ed36f99.0"
                .split(' ')
        {
            assert!(!is_retired(name), "{name}");
        }
    }
}
