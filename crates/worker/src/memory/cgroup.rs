//! Reads cgroup memory limits and usage, and finds the cgroup v2 whose processes the kernel would OOM-kill together.

use std::fs;
use std::path::{Component, Path, PathBuf};

/// How much of the limit is kept free: a sixteenth, within these bounds. Without a reserve, the memory could
/// be used up between two readings.
const RESERVE_DIVISOR: u64 = 16;
const MIN_RESERVE: u64 = 32 << 20;
const MAX_RESERVE: u64 = 512 << 20;

/// A cgroup v2 with a memory limit.
#[derive(Debug)]
pub(super) struct MemoryCgroup {
    directory: PathBuf,
}

/// How much memory a group uses and may use, in bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct MemoryUsage {
    pub(super) limit: u64,
    /// The bytes in use, without memory that the kernel can reclaim before it kills anything.
    pub(super) used: u64,
}

impl MemoryCgroup {
    /// The cgroup that limits this process, if the kernel would OOM-kill it as a whole.
    pub(super) fn for_current_process() -> Option<Self> {
        Self::find(Path::new("/proc/self/cgroup"), Path::new("/sys/fs/cgroup"))
    }

    /// Finds the limiting cgroup from `/proc/self/cgroup` and the cgroup file system. `None` if the kernel would kill
    /// single processes, or if there is no limit.
    fn find(membership_file: &Path, mount: &Path) -> Option<Self> {
        let mut is_oom_group = false;
        for group in &cgroup_ancestors(&fs::read_to_string(membership_file).ok()?, "", mount) {
            is_oom_group |= read_number(group, "memory.oom.group") == Some(1);
            if read_number(group, "memory.max").is_some() {
                return is_oom_group.then(|| Self::at(group));
            }
        }
        None
    }

    pub(super) fn at(directory: &Path) -> Self {
        Self { directory: directory.to_owned() }
    }

    /// The cgroup's current memory usage. `None` once it has no limit.
    pub(super) fn usage(&self) -> Option<MemoryUsage> {
        let limit = read_number(&self.directory, "memory.max")?;
        let current = read_number(&self.directory, "memory.current")?;
        let stat = fs::read_to_string(self.directory.join("memory.stat")).ok()?;
        let stat_value = |name| table_value(&stat, name).unwrap_or(0);
        // The `file` statistic includes tmpfs and shared memory (`shmem`), which the kernel cannot reclaim.
        let reclaimable =
            stat_value("file").saturating_sub(stat_value("shmem")) + stat_value("slab_reclaimable");
        Some(MemoryUsage { limit, used: current.saturating_sub(reclaimable) })
    }
}

/// The directories of a process's cgroup and its ancestors, from the text of `/proc/self/cgroup`. For cgroup v2, pass
/// an empty `controller`.
pub(super) fn cgroup_ancestors(proc_file: &str, controller: &str, mount: &Path) -> Vec<PathBuf> {
    let mut lines = proc_file.lines().filter_map(|line| line.split_once(':')?.1.split_once(":/"));
    let Some((_, path)) = lines.find(|(names, _)| names.split(',').any(|name| name == controller))
    else {
        return Vec::new();
    };
    // The path starts with `/..` if the cgroup is outside of the container's cgroup namespace. In that case, use the
    // root of the mount, which is the container's own cgroup.
    let relative = Path::new(path);
    let is_visible = relative.components().all(|part| matches!(part, Component::Normal(_)));
    let cgroup = mount.join(if is_visible { relative } else { Path::new("") });
    cgroup.ancestors().take_while(|group| group.starts_with(mount)).map(Path::to_owned).collect()
}

/// The number after `name` in a kernel table such as `memory.stat`.
pub(super) fn table_value(table: &str, name: &str) -> Option<u64> {
    let rest = table.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '))?;
    rest.split_whitespace().next()?.parse().ok()
}

/// A number in a file of a group; `None` for "max".
pub(super) fn read_number(group: &Path, name: &str) -> Option<u64> {
    fs::read_to_string(group.join(name)).ok()?.trim().parse().ok()
}

impl MemoryUsage {
    /// Whether the memory will soon be used up.
    pub(super) fn is_nearly_exhausted(self) -> bool {
        let reserve = (self.limit / RESERVE_DIVISOR).clamp(MIN_RESERVE, MAX_RESERVE);
        self.used.saturating_add(reserve) > self.limit
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const GIB: u64 = 1 << 30;

    /// Runs `MemoryCgroup::find` on a fake cgroup tree. Each of `groups` is a path, its `memory.max`, and its
    /// `memory.oom.group`.
    fn find(own_path: &str, groups: &[(&str, &str, &str)]) -> Option<PathBuf> {
        let mount = tempfile::tempdir().unwrap();
        for (path, limit, oom_group) in groups {
            let group = mount.path().join(path);
            fs::create_dir_all(&group).unwrap();
            fs::write(group.join("memory.max"), limit).unwrap();
            fs::write(group.join("memory.oom.group"), oom_group).unwrap();
        }
        let file = mount.path().join("self");
        fs::write(&file, format!("12:pids:/x\n0::{own_path}\n")).unwrap();
        let cgroup = MemoryCgroup::find(&file, mount.path())?;
        Some(cgroup.directory.strip_prefix(mount.path()).unwrap().to_owned())
    }

    #[test]
    fn a_container_is_oom_killed_as_a_whole() {
        assert_eq!(find("/", &[("", "4294967296\n", "1\n")]), Some("".into()));
        assert_eq!(find("/../../pod/it", &[("", "4294967296\n", "1\n")]), Some("".into()));
    }

    #[test]
    fn the_nearest_limit_applies_and_a_child_cgroup_can_enable_group_kills() {
        let slice = ("a", "4294967296", "0");
        assert_eq!(find("/a/b", &[slice, ("a/b", "max", "1")]), Some("a".into()));
        assert_eq!(find("/a/b", &[slice, ("a/b", "max", "0")]), None);
        assert_eq!(find("/a/b", &[("a", "5", "1"), ("a/b", "7", "0")]), None);
        assert_eq!(find("/a", &[("a", "max", "1")]), None, "there is no limit");
        assert_eq!(find("/nowhere", &[]), None);
    }

    #[test]
    fn reclaimable_memory_does_not_count_as_used() {
        let group = tempfile::tempdir().unwrap();
        let write = |name: &str, text: String| fs::write(group.path().join(name), text).unwrap();
        write("memory.max", format!("{}\n", 4 * GIB));
        write("memory.current", format!("{}\n", 4 * GIB));
        write(
            "memory.stat",
            format!("anon 5\nfile {}\nshmem {GIB}\nslab_reclaimable 7\n", 2 * GIB),
        );
        let memory = MemoryCgroup::at(group.path()).usage().unwrap();
        assert_eq!(memory, MemoryUsage { limit: 4 * GIB, used: 3 * GIB - 7 });
        assert!(!memory.is_nearly_exhausted());
        assert!(MemoryUsage { limit: 4 * GIB, used: 4 * GIB - (100 << 20) }.is_nearly_exhausted());
    }
}
