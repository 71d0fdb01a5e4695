//! The descendants of a process, from /proc.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::suite::progress::survives_progress_signal;

/// Kills every descendant of `ancestor` that exists at this moment. New ones may appear meanwhile, so this is
/// called until nothing is left.
pub(super) fn kill_descendants(ancestor: Pid) {
    for pid in descendants(ancestor.as_raw(), &parent_pids()) {
        // It may have exited already.
        let _ = kill(Pid::from_raw(pid), Signal::SIGKILL);
    }
}

/// The suite that `started` stands for: itself if it is a Go program, or else the child to which it has passed the
/// address of Ginkgo's server. Shells do not forward signals.
pub(super) fn behind_wrappers(started: Pid) -> Pid {
    if survives_progress_signal(started.as_raw()) {
        return started;
    }
    let has_address = |pid: &&str| {
        let arguments = fs::read(format!("/proc/{pid}/cmdline")).unwrap_or_default();
        memchr::memmem::find(&arguments, b"ginkgo.parallel.host").is_some()
    };
    let children = fs::read_to_string(format!("/proc/{started}/task/{started}/children"));
    let child = children.unwrap_or_default().split(' ').find(has_address).map(str::parse);
    child.and_then(Result::ok).map_or(started, |child| behind_wrappers(Pid::from_raw(child)))
}

/// The parent of every process, by process id.
pub fn parent_pids() -> BTreeMap<i32, i32> {
    let Ok(entries) = fs::read_dir("/proc") else {
        return BTreeMap::new();
    };
    let pids = entries.flatten().filter_map(|entry| entry.file_name().to_str()?.parse().ok());
    pids.filter_map(|pid: i32| {
        let stat = fs::read(format!("/proc/{pid}/stat")).ok()?;
        Some((pid, parent(&stat)?))
    })
    .collect()
}

/// Reads the fourth field of `/proc/PID/stat`. The second is the command name in parentheses, and may contain anything.
fn parent(stat: &[u8]) -> Option<i32> {
    let end = stat.iter().rposition(|byte| *byte == b')')?;
    let rest = std::str::from_utf8(&stat[end + 1..]).ok()?;
    rest.split_ascii_whitespace().nth(1)?.parse().ok()
}

/// All descendants of a process.
pub(crate) fn descendants(ancestor: i32, parents: &BTreeMap<i32, i32>) -> BTreeSet<i32> {
    let mut tree = BTreeSet::new();
    loop {
        let children = parents.iter().filter(|(pid, parent)| {
            (**parent == ancestor || tree.contains(*parent)) && !tree.contains(*pid)
        });
        let children: Vec<i32> = children.map(|(pid, _)| *pid).collect();
        if children.is_empty() {
            return tree;
        }
        tree.extend(children);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_the_parent_after_any_command_name() {
        assert_eq!(parent(b"12 (sh) S 7 12 12 0"), Some(7));
        assert_eq!(parent(b"12 (a) 9 (b\xff) ) R 3 1"), Some(3));
        assert_eq!(parent(b"12 (sh"), None);
    }

    #[test]
    fn finds_all_generations() {
        let parents = BTreeMap::from([(1, 0), (5, 1), (4, 5), (3, 4), (9, 1), (10, 9)]);
        assert_eq!(descendants(5, &parents), BTreeSet::from([3, 4]));
        assert_eq!(descendants(7, &parents), BTreeSet::new());
    }

    #[test]
    fn sees_this_process() {
        assert!(parent_pids().contains_key(&i32::try_from(std::process::id()).unwrap()));
    }
}
