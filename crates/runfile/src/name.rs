//! Validates the names in a run file: of runs, targets, clusters, matrix axes, labels, and environment variables.

/// Longest name of a target, in characters. Its directory name has at most as many bytes, well
/// below the 255 of common file systems.
pub(crate) const MAX_TARGET_NAME: usize = 100;

/// Longest name of a run or a cluster, in characters. This is the limit of a DNS label and of the
/// value of a Kubernetes label, so that the name can be used there.
pub const MAX_RUN_OR_CLUSTER_NAME: usize = 63;

/// The rule for target names, as shown in error messages.
pub(crate) const TARGET_NAME_RULE: &str = "up to 100 characters: letters, digits, spaces, and \
     . _ - / + = : @ , ( ), starting with a letter or digit, without \"..\"";

/// The rule for run and cluster names, as shown in error messages.
pub(crate) const RUN_OR_CLUSTER_NAME_RULE: &str = "up to 63 letters, digits, dots, dashes, and underscores, starting and ending with a letter or digit";

/// Names that a target's directory must not have: those of other entries in a run's directory, and Windows device
/// names.
const RESERVED_DIRS: [&str; 9] =
    ["ledger", "spool", "logs", "con", "prn", "aux", "nul", "run", "runs"];

/// Extensions of files that a run writes beside the directories of its targets.
const RESERVED_EXTENSIONS: [&str; 6] = [".json", ".xml", ".sock", ".log", ".lock", ".tmp"];

/// Why a target name is invalid.
#[derive(Debug, PartialEq, thiserror::Error)]
pub(crate) enum NameError {
    #[error("it is empty")]
    Empty,
    #[error("it has {0} characters")]
    TooLong(usize),
    #[error("it contains {}", multibeam_document::render::quote(.0))]
    Contains(String),
    #[error("it does not start with a letter or digit")]
    BadStart,
    #[error("it ends with a space")]
    TrailingSpace,
    #[error("it contains \"..\"")]
    TwoDots,
    #[error("the results directory uses {0:?} for something else")]
    Reserved(String),
}

/// The name of a target's directory; `None` if the target's name is invalid.
pub fn target_dir_name(name: &str) -> Option<String> {
    target_dir(name).ok()
}

/// Checks the name of a target, and returns the name of its directory.
///
/// # Errors
/// Returns why the name cannot be used.
pub(crate) fn target_dir(name: &str) -> Result<String, NameError> {
    let allowed = |c: char| c.is_ascii_alphanumeric() || " ._-/+=:@,()".contains(c);
    if name.is_empty() {
        return Err(NameError::Empty);
    }
    if name.chars().count() > MAX_TARGET_NAME {
        return Err(NameError::TooLong(name.chars().count()));
    }
    if let Some(bad) = name.chars().find(|c| !allowed(*c)) {
        return Err(NameError::Contains(bad.to_string()));
    }
    if !name.starts_with(|c: char| c.is_ascii_alphanumeric()) {
        return Err(NameError::BadStart);
    }
    if name.ends_with(' ') {
        return Err(NameError::TrailingSpace);
    }
    if name.contains("..") {
        return Err(NameError::TwoDots);
    }
    let dir = slug(name);
    let lower = dir.to_ascii_lowercase();
    if RESERVED_DIRS.contains(&lower.as_str())
        || RESERVED_EXTENSIONS.iter().any(|e| lower.ends_with(e))
    {
        return Err(NameError::Reserved(dir));
    }
    Ok(dir)
}

/// Whether a target can have this name.
pub fn is_target_name(name: &str) -> bool {
    target_dir(name).is_ok()
}

/// The directory name of a target. Letters, digits, dots, and underscores stay; each sequence of other characters
/// becomes one dash. Dashes and dots at either end are removed.
fn slug(name: &str) -> String {
    let mut out = String::new();
    for c in name.chars() {
        if c.is_ascii_alphanumeric() || matches!(c, '.' | '_') {
            out.push(c);
        } else if !out.ends_with('-') {
            out.push('-');
        }
    }
    out.trim_matches(['-', '.']).to_owned()
}

/// Whether a run or cluster can have this name.
pub fn is_run_or_cluster_name(name: &str) -> bool {
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '-' | '_');
    let is_allowed_at_ends = |c: char| c.is_ascii_alphanumeric();
    name.len() <= MAX_RUN_OR_CLUSTER_NAME
        && name.starts_with(is_allowed_at_ends)
        && name.ends_with(is_allowed_at_ends)
        && name.chars().all(is_allowed)
}

/// Whether an axis can have this name: `[A-Za-z][A-Za-z0-9_-]*`, at most 63 characters.
pub(crate) fn is_axis_name(name: &str) -> bool {
    name.len() <= 63
        && name.starts_with(|c: char| c.is_ascii_alphabetic())
        && name.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '_' | '-'))
}

/// Whether a label can have this name: `[A-Za-z0-9][A-Za-z0-9._/-]*`, at most 63 characters.
pub fn is_label_key(name: &str) -> bool {
    name.len() <= 63
        && name.starts_with(|c: char| c.is_ascii_alphanumeric())
        && name.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '.' | '_' | '/' | '-'))
}

/// Whether an environment variable can have this name: `[A-Za-z_][A-Za-z0-9_]*`, as in a POSIX
/// shell, and at most 128 characters.
pub(crate) fn is_env_var_name(name: &str) -> bool {
    name.len() <= 128
        && name.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_')
        && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn target_names_become_directories() {
        for (name, dir) in [
            ("v1.36", "v1.36"),
            ("v1.36 / cilium / nftables", "v1.36-cilium-nftables"),
            ("1.30+rke2 (ipvs)", "1.30-rke2-ipvs"),
            ("a.", "a"),
            ("a--b", "a-b"),
        ] {
            assert_eq!(target_dir(name).as_deref(), Ok(dir), "{name}");
        }
    }

    #[test]
    fn unsafe_target_names_are_refused() {
        let long = "x".repeat(101);
        for name in [
            "",
            " ",
            "a ",
            "-a",
            ".hidden",
            "..",
            "a/../b",
            "/etc",
            "~root",
            "a\\b",
            "a\nb",
            "a\0b",
            "été",
            "run.json",
            "Junit.XML",
            "NUL",
            "ledger",
            "a*",
            "$x",
            &long,
        ] {
            assert!(target_dir(name).is_err(), "{name:?}");
        }
    }

    #[test]
    fn run_and_cluster_names_are_validated() {
        for name in ["a", "cluster-1", "v1.36_x"] {
            assert!(is_run_or_cluster_name(name), "{name}");
        }
        for name in ["", "-a", "a-", "a b", "a/b", "é", &"x".repeat(64)] {
            assert!(!is_run_or_cluster_name(name), "{name}");
        }
    }
}
