//! `multibeam --version` names the revision that was built.

use std::path::Path;
use std::process::Command;

#[path = "../../build.rs"]
#[expect(dead_code, reason = "its main function runs in the build")]
mod build;

fn git(root: &Path, args: &[&str]) {
    let names =
        ["GIT_AUTHOR_NAME", "GIT_COMMITTER_NAME", "GIT_AUTHOR_EMAIL", "GIT_COMMITTER_EMAIL"];
    let mut command = Command::new("git");
    command.arg("-C").arg(root).args(args).envs(names.map(|name| (name, "x")));
    command.env("GIT_COMMITTER_DATE", "2026-01-02T00:00:00Z").env("GIT_CONFIG_GLOBAL", "/dev/null");
    assert!(command.output().unwrap().status.success(), "git {args:?}");
}

#[test]
fn a_checkout_has_a_revision_and_a_plain_directory_has_none() {
    let above = tempfile::tempdir().unwrap();
    git(above.path(), &["init", "-q"]);
    git(above.path(), &["commit", "-q", "--allow-empty", "-m", "somebody else's"]);
    let root = above.path().join("multibeam");
    std::fs::create_dir(&root).unwrap();
    assert_eq!(build::of_repository(&root), None);
    git(&root, &["init", "-q"]);
    assert_eq!(build::of_repository(&root), None, "there is no commit yet");
    git(&root, &["commit", "-q", "--allow-empty", "-m", "one"]);
    let revision = build::of_repository(&root).unwrap();
    let (commit, date) = revision.split_once(' ').unwrap();
    assert!(commit.len() == 12 && commit.chars().all(|c| c.is_ascii_hexdigit()), "{revision}");
    assert_eq!(date, "2026-01-02");
}

#[test]
fn an_archive_has_the_revision_that_git_has_written() {
    assert_eq!(build::of_archive("0123456789ab 2026-01-02\n").unwrap(), "0123456789ab 2026-01-02");
    assert_eq!(build::of_archive("$Format:%h %cs$\n"), None);
}
