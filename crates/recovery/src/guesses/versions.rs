//! What a node can do, by the version in its `INFO`.

/// Returns whether a primary accepts a removed node, because it runs Redis or Valkey (`None`) or a version before 0.3.0.
#[must_use]
pub fn ignores_removals(tanist_version: Option<&str>) -> bool {
    tanist_version.is_none_or(|version| version.starts_with("0.1.") || version.starts_with("0.2."))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn removals_count_from_the_third_minor_version() {
        assert!([None, Some("0.1.0"), Some("0.2.7")].into_iter().all(ignores_removals));
        assert!(![Some("0.3.0"), Some("0.10.0"), Some("1.2.0")].into_iter().any(ignores_removals));
    }
}
