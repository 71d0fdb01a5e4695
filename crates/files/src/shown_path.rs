//! Formats paths for messages.

use std::borrow::Cow;
use std::path::{Component, Path};

/// Formats a path for display. A path with `..` is canonicalized if it exists.
pub fn shown_path(path: &str) -> Cow<'_, str> {
    let has_parent_dir = Path::new(path).components().any(|part| part == Component::ParentDir);
    match std::fs::canonicalize(path) {
        Ok(canonical) if has_parent_dir => Cow::Owned(canonical.to_string_lossy().into_owned()),
        _ => Cow::Borrowed(path),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parent_components_are_resolved_for_display() {
        let temp_dir = tempfile::tempdir().unwrap();
        let directory = temp_dir.path().canonicalize().unwrap();
        std::fs::create_dir(directory.join("runs")).unwrap();
        std::fs::write(directory.join("e2e.test"), "").unwrap();
        let direct = directory.join("e2e.test").to_string_lossy().into_owned();
        let detour = directory.join("runs/../e2e.test").to_string_lossy().into_owned();
        assert_eq!(shown_path(&detour), direct);
        assert_eq!(shown_path(&direct), direct);
        assert_eq!(shown_path("/no/such/../file"), "/no/such/../file");
    }
}
