//! How much memory processes use, including their descendants.

use std::collections::BTreeMap;
use std::fs;

use crate::guard::tree;

/// The memory of each process and its descendants in bytes, without files that the kernel can drop.
pub(super) fn of_trees(pids: impl Iterator<Item = i32>, parents: &BTreeMap<i32, i32>) -> Vec<u64> {
    let of_tree = |pid: i32| {
        let below = tree::descendants(pid, parents);
        below.iter().chain([&pid]).map(|pid| of_process(*pid).unwrap_or(0)).sum()
    };
    pids.map(of_tree).collect()
}

fn of_process(pid: i32) -> Option<u64> {
    let status = fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
    Some(in_status(&status))
}

fn in_status(status: &str) -> u64 {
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
        assert_eq!(in_status(status), 407 << 10);
    }

    #[test]
    fn this_process_uses_memory() {
        let pid = i32::try_from(std::process::id()).unwrap();
        let used = of_trees([pid].into_iter(), &tree::parents());
        assert!(used[0] > 100 << 10, "{used:?}");
    }
}
