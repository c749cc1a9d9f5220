//! The place of an archive, as users write it.

use std::fmt;
use std::path::PathBuf;

use object_store::path::Path;

/// Where an archive is.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs)]
pub enum Location {
    Directory(PathBuf),
    S3 { bucket: String, prefix: String },
}

impl Location {
    /// Parses a path, a `file://` URL, or `s3://BUCKET/PREFIX`.
    ///
    /// # Errors
    /// What was expected.
    pub fn parse(text: &str) -> Result<Location, String> {
        match text.split_once("://").map(|(scheme, rest)| (scheme.to_ascii_lowercase(), rest)) {
            None if text.is_empty() => Err("expected a directory or s3://BUCKET/PREFIX".to_owned()),
            None if text.starts_with("s3:") => {
                Err("expected s3://BUCKET/PREFIX, with two slashes".to_owned())
            }
            None => Ok(Location::Directory(text.into())),
            Some((scheme, path)) if scheme == "file" && path.starts_with('/') => {
                Ok(Location::Directory(path.into()))
            }
            Some((scheme, rest)) if scheme == "s3" => {
                let (bucket, prefix) = rest.split_once('/').unwrap_or((rest, ""));
                let is_name = |c: char| c.is_ascii_alphanumeric() || ".-_".contains(c);
                if bucket.is_empty() || !bucket.chars().all(is_name) || Path::parse(prefix).is_err() {
                    return Err("expected s3://BUCKET/PREFIX. Put credentials into AWS_ACCESS_KEY_ID and \
                                AWS_SECRET_ACCESS_KEY, and the server into AWS_ENDPOINT_URL"
                        .to_owned());
                }
                Ok(Location::S3 { bucket: bucket.to_owned(), prefix: prefix.trim_matches('/').to_owned() })
            }
            Some(_) => {
                Err("expected a directory or s3://BUCKET/PREFIX; AWS_ENDPOINT_URL names another server"
                    .to_owned())
            }
        }
    }

    /// Fails if a path seems to name another host or a home directory, as for `scp` or a shell. It would be a local directory
    /// with that name.
    pub(super) fn require_plain(&self) -> anyhow::Result<()> {
        let Location::Directory(path) = self else { return Ok(()) };
        let path = path.to_string_lossy();
        let first = path.split('/').next().unwrap_or_default();
        // A name such as `orders-14:30` has a time.
        let is_remote = first.split_once(':').is_some_and(|(host, rest)| {
            let is_digit = |c: char| c.is_ascii_digit();
            host.contains('@') || !(host.ends_with(is_digit) && rest.starts_with(is_digit))
        });
        anyhow::ensure!(
            !is_remote && first != "~",
            "{path} would be a directory with that name on this host. Give a full path, such as that of a mounted share, or \
             s3://BUCKET/PREFIX. If you mean that directory, write ./{path}"
        );
        Ok(())
    }

    /// Whether both are the same place, however their paths are written.
    pub(crate) fn is_same(&self, other: &Location) -> bool {
        match (self, other) {
            (Location::Directory(a), Location::Directory(b)) => {
                a.canonicalize().ok() == b.canonicalize().ok()
            }
            _ => self == other,
        }
    }
}

impl fmt::Display for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Location::Directory(path) => write!(f, "{}", path.display()),
            Location::S3 { bucket, prefix } if prefix.is_empty() => write!(f, "s3://{bucket}"),
            Location::S3 { bucket, prefix } => write!(f, "s3://{bucket}/{prefix}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn location_is_a_directory_or_a_bucket() {
        for (text, shown) in [
            ("a/b", "a/b"),
            ("file:///a", "/a"),
            ("s3://b", "s3://b"),
            ("S3://b/", "s3://b"),
            ("s3://b/x/y/", "s3://b/x/y"),
        ] {
            assert_eq!(Location::parse(text).unwrap().to_string(), shown);
        }
        for text in
            ["", "s3://", "s3:/b", "s3://key:secret@b/x", "s3://b/../x", "gs://b", "https://h/b", "file://a"]
        {
            assert!(Location::parse(text).is_err_and(|why| !why.contains("secret")), "{text}");
        }
    }

    #[test]
    fn path_for_another_host_or_a_shell_is_refused() {
        let is_plain = |text: &&str| Location::parse(text).unwrap().require_plain().is_ok();
        assert!(
            !["me@10.0.0.1:/srv", "me@h1:2027", "nas:orders", "10.0.0.1:/srv", "~/orders"]
                .iter()
                .any(is_plain)
        );
        assert!(["./nas:orders", "/srv/a:b", "orders-14:30", "a/b:c", "~orders"].iter().all(is_plain));
    }
}
