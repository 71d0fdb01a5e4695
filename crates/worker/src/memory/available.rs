//! Computes the memory available to this process: the minimum over its host and all of its cgroups.

use std::fs;
use std::path::{Path, PathBuf};

use super::cgroup::{MemoryCgroup, cgroup_ancestors, read_number, table_value};

/// The available bytes, from `proc` and `sys` below `root`. `None` if they cannot be determined.
pub(super) fn available_bytes(root: &Path) -> Option<u64> {
    let text = |path| fs::read_to_string(root.join(path)).unwrap_or_default();
    let membership = text("proc/self/cgroup");
    let mount = root.join("sys/fs/cgroup");
    let host = table_value(&text("proc/meminfo"), "MemAvailable:").map(|kib| kib << 10);
    let v1 = cgroup_ancestors(&membership, "memory", &mount.join("memory"))
        .into_iter()
        .filter_map(available_in_v1);
    let v2 = cgroup_ancestors(&membership, "", &mount)
        .into_iter()
        .filter_map(|dir| MemoryCgroup::at(&dir).usage());
    v2.map(|memory| memory.limit.saturating_sub(memory.used)).chain(v1).chain(host).min()
}

fn available_in_v1(group: PathBuf) -> Option<u64> {
    let stat = fs::read_to_string(group.join("memory.stat")).ok()?;
    let stat_value = |name| table_value(&stat, name).unwrap_or(0);
    let page_cache = stat_value("total_cache").saturating_sub(stat_value("total_shmem"));
    let used = read_number(&group, "memory.usage_in_bytes")?.saturating_sub(page_cache);
    Some(read_number(&group, "memory.limit_in_bytes")?.saturating_sub(used))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_tightest_limit_counts_in_both_versions_of_control_groups() {
        let root = tempfile::tempdir().unwrap();
        let with = |files: &[(&str, &str)]| {
            for (path, text) in files {
                let path = root.path().join(path.replace('~', "sys/fs/cgroup"));
                fs::create_dir_all(path.parent().unwrap()).unwrap();
                fs::write(path, text).unwrap();
            }
            available_bytes(root.path())
        };
        assert_eq!(with(&[("proc/self/cgroup", "4:cpu,memory:/a/b\n0::/c/d\n")]), None);
        assert_eq!(with(&[("proc/meminfo", "MemFree: 1 kB\nMemAvailable:   8 kB\n")]), Some(8192));
        let v1 = [
            ("~/memory/a/memory.limit_in_bytes", "5000\n"),
            ("~/memory/a/memory.usage_in_bytes", "3000\n"),
            ("~/memory/a/memory.stat", "total_cache 1500\ntotal_shmem 500\n"),
        ];
        assert_eq!(with(&v1), Some(3000));
        let v2 = [
            ("~/c/memory.max", "900"),
            ("~/c/memory.current", "800"),
            ("~/c/memory.stat", "file 50"),
        ];
        assert_eq!(with(&v2), Some(150));
    }
}
