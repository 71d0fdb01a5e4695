//! Finds out which revision of the source is built, for `multibeam --version`.

use std::path::{Path, PathBuf};
use std::process::Command;

/// `git archive` puts the revision here, and so do the archives that GitHub offers.
const ARCHIVE_REVISION: &str = include_str!("revision.txt");

/// Sets the revision where there is neither a repository nor an archive, for example in a container.
const REVISION_VARIABLE: &str = "MULTIBEAM_REVISION";

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    println!("cargo::rerun-if-changed=revision.txt");
    println!("cargo::rerun-if-env-changed={REVISION_VARIABLE}");
    let non_empty_var = |name: &str| std::env::var(name).ok().filter(|value| !value.is_empty());
    let version = non_empty_var("CARGO_PKG_VERSION").unwrap_or_default();
    let root = PathBuf::from(non_empty_var("CARGO_MANIFEST_DIR").unwrap_or_default()).join("../..");
    let revision = non_empty_var(REVISION_VARIABLE).or_else(|| of_archive(ARCHIVE_REVISION));
    // Developers do not want to build this crate again after every commit.
    let revision = match non_empty_var("PROFILE").as_deref() {
        Some("debug") => revision.or_else(|| Some("debug build".to_owned())),
        _ => revision.or_else(|| of_repository(&root)),
    };
    let revision = revision.map(|revision| format!(" ({revision})")).unwrap_or_default();
    println!("cargo::rustc-env=MULTIBEAM_VERSION={version}{revision}");
}

/// The revision in an archive; `None` in a checkout, where git has not replaced the placeholder.
pub(crate) fn of_archive(text: &str) -> Option<String> {
    let text = text.trim();
    (!text.is_empty() && !text.contains('$')).then(|| text.to_owned())
}

/// The commit of a checkout and its date. A repository in a parent directory is unrelated, and is ignored.
pub(crate) fn of_repository(root: &Path) -> Option<String> {
    if !root.join(".git").exists() {
        return None;
    }
    for name in ["HEAD", "logs/HEAD"] {
        let path = root.join(git(root, &["rev-parse", "--git-path", name])?);
        if path.exists() {
            println!("cargo::rerun-if-changed={}", path.display());
        }
    }
    git(root, &["log", "-1", "--abbrev=12", "--format=%h %cs"])
}

fn git(root: &Path, args: &[&str]) -> Option<String> {
    let output = Command::new("git").arg("-C").arg(root).args(args).output().ok()?;
    let text = String::from_utf8(output.stdout).ok()?.trim().to_owned();
    (output.status.success() && !text.is_empty()).then_some(text)
}
