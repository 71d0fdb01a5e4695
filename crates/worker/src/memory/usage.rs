//! How much memory processes use, including their descendants.

use std::collections::BTreeMap;
use std::fs;

use crate::guard::tree;

/// The memory of each process and its descendants in bytes, without files that the kernel can drop.
pub(super) fn bytes_per_tree(
    pids: impl Iterator<Item = i32>,
    parents: &BTreeMap<i32, i32>,
) -> Vec<u64> {
    let tree_bytes = |pid: i32| {
        let descendant_pids = tree::descendants(pid, parents);
        descendant_pids.iter().chain([&pid]).map(|pid| process_bytes(*pid).unwrap_or(0)).sum()
    };
    pids.map(tree_bytes).collect()
}

fn process_bytes(pid: i32) -> Option<u64> {
    let status = fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
    Some(parse_status_bytes(&status))
}

fn parse_status_bytes(status: &str) -> u64 {
    let kib = |line: &str| {
        let (name, value) = line.split_once(':')?;
        let counts = ["RssAnon", "RssShmem", "VmSwap"].contains(&name);
        value.trim().strip_suffix(" kB").filter(|_| counts)?.parse::<u64>().ok()
    };
    status.lines().filter_map(kib).sum::<u64>() << 10
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_do_not_count() {
        let status = "Name:\tRssAnon\nVmRSS:\t 900 kB\nRssAnon:\t 300 kB\nRssFile:\t 500 kB\n\
                      RssShmem:\t 100 kB\nVmSwap:\t 7 kB\nThreads:\t3\n";
        assert_eq!(parse_status_bytes(status), 407 << 10);
    }

    #[test]
    fn this_process_uses_memory() {
        let pid = i32::try_from(std::process::id()).unwrap();
        let used = bytes_per_tree([pid].into_iter(), &tree::parent_pids());
        assert!(used[0] > 100 << 10, "{used:?}");
    }
}
