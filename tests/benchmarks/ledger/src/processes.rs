//! The measured programs, and their resource usage according to the kernel.

use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use crate::Outcome;

/// The ticks per second in `/proc`: `USER_HZ`, which is always 100 on Linux, whatever the kernel uses
/// internally.
const TICKS: f64 = 100.0;

/// A running program. It is killed when this is dropped.
pub(crate) struct Process {
    child: Child,
    log: PathBuf,
}

impl Process {
    /// Starts a program. Its output goes to a file.
    pub(crate) fn start(mut command: Command, log: PathBuf) -> Outcome<Self> {
        let log_file = fs::OpenOptions::new().create(true).append(true).open(&log)?;
        let child = command
            .stdin(Stdio::null())
            .stdout(log_file.try_clone()?)
            .stderr(log_file)
            .spawn()
            .map_err(|error| {
                format!("cannot start {}: {error}", command.get_program().display())
            })?;
        Ok(Self { child, log })
    }

    pub(crate) fn id(&self) -> u32 {
        self.child.id()
    }

    /// Kills it with SIGKILL, as if its machine was lost.
    pub(crate) fn kill(&mut self) -> Outcome<()> {
        self.child.kill()?;
        self.child.wait()?;
        Ok(())
    }

    /// Returns an error with the end of its output if it has ended by itself.
    pub(crate) fn check(&mut self) -> Outcome<()> {
        let Some(status) = self.child.try_wait()? else { return Ok(()) };
        let last = self.log_tail();
        Err(format!("a measured program has ended ({status}):\n{last}").into())
    }

    /// The end of its log.
    pub(crate) fn log_tail(&self) -> String {
        let text = fs::read_to_string(&self.log).unwrap_or_default();
        let last = text.lines().rev().take(20).collect::<Vec<_>>();
        last.into_iter().rev().collect::<Vec<_>>().join("\n")
    }

    /// Its peak resident memory since it was started, or since [`Process::reset_peak`].
    pub(crate) fn peak_bytes(&self) -> Outcome<u64> {
        let text = fs::read_to_string(format!("/proc/{}/status", self.id()))?;
        let line = text.lines().find_map(|line| line.strip_prefix("VmHWM:"));
        let kib = line.and_then(|rest| rest.split_whitespace().next()?.parse::<u64>().ok());
        Ok(kib.ok_or("no VmHWM in /proc")? << 10)
    }

    /// Resets the peak to the current memory (proc(5), `clear_refs`), and returns that.
    pub(crate) fn reset_peak(&self) -> Outcome<u64> {
        fs::write(format!("/proc/{}/clear_refs", self.id()), "5")?;
        self.peak_bytes()
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // It may have been killed before.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Measures the CPU time that processes use from now on.
pub(crate) struct CpuMeter {
    processes: Vec<u32>,
    initial_cpu_time: Duration,
}

impl CpuMeter {
    pub(crate) fn start(processes: Vec<u32>) -> Outcome<Self> {
        let initial_cpu_time = cpu_time(&processes)?;
        Ok(Self { processes, initial_cpu_time })
    }

    pub(crate) fn read(&self) -> Outcome<Duration> {
        Ok(cpu_time(&self.processes)?.saturating_sub(self.initial_cpu_time))
    }
}

/// User and system time (proc(5), fields 14 and 15 of `stat`).
fn cpu_time(processes: &[u32]) -> Outcome<Duration> {
    let mut ticks = 0;
    for process in processes {
        let text = fs::read_to_string(format!("/proc/{process}/stat"))?;
        // The name, in parentheses, may contain anything.
        let (_, rest) = text.rsplit_once(')').ok_or("/proc/…/stat has no name")?;
        let fields: Vec<&str> = rest.split_whitespace().collect();
        for field in [11, 12] {
            ticks += fields.get(field).and_then(|text| text.parse::<u64>().ok()).unwrap_or(0);
        }
    }
    Ok(Duration::from_secs_f64(ticks as f64 / TICKS))
}

/// The disk usage of a directory in bytes. Files that are removed meanwhile do not count.
pub(crate) fn disk_bytes(dir: &Path) -> u64 {
    let entries = fs::read_dir(dir).into_iter().flatten().flatten();
    entries
        .map(|entry| match entry.metadata() {
            Ok(data) if data.is_dir() => disk_bytes(&entry.path()),
            // The unit of `st_blocks` is always 512 bytes, whatever the file system uses.
            Ok(data) => data.blocks() * 512,
            Err(_) => 0,
        })
        .sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn proc_files_are_read() {
        let meter = CpuMeter::start(vec![std::process::id()]).unwrap();
        let started = std::time::Instant::now();
        while started.elapsed() < Duration::from_millis(60) {
            std::hint::black_box(0);
        }
        assert!(meter.read().unwrap() >= Duration::from_millis(10));
        let dir = tempfile::tempdir().unwrap();
        fs::create_dir(dir.path().join("inner")).unwrap();
        let before = disk_bytes(dir.path());
        fs::write(dir.path().join("inner/file"), vec![7; 100_000]).unwrap();
        fs::File::open(dir.path().join("inner/file")).unwrap().sync_all().unwrap();
        assert!(disk_bytes(dir.path()) >= before + 100_000);
    }
}
