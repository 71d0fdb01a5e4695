//! How much memory processes use, including their descendants.

use std::collections::BTreeMap;

use procfs::process::{Process, Status};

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
    Some(undroppable_bytes(&Process::new(pid).ok()?.status().ok()?))
}

fn undroppable_bytes(status: &Status) -> u64 {
    [status.rssanon, status.rssshmem, status.vmswap].into_iter().flatten().sum::<u64>() << 10
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_do_not_count() {
        let mut status = Process::myself().unwrap().status().unwrap();
        (status.rssanon, status.rssfile, status.rssshmem, status.vmswap) =
            (Some(300), Some(500), Some(100), Some(7));
        assert_eq!(undroppable_bytes(&status), 407 << 10);
    }

    #[test]
    fn this_process_uses_memory() {
        let pid = i32::try_from(std::process::id()).unwrap();
        let used = bytes_per_tree([pid].into_iter(), &tree::parent_pids());
        assert!(used[0] > 100 << 10, "{used:?}");
    }
}
