//! Finds the dynamic loader and shared libraries that a binary needs.

use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::fs::{self, File};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The file that the kernel executed. The link still works after that file is replaced by another version.
const PROC_SELF_EXE: &str = "/proc/self/exe";

/// The key under which [`Executable::libraries`] lists the dynamic loader.
const LOADER: &str = "ld.so";

/// Libraries that glibc before 2.34 loads lazily for name resolution. They must come from the same glibc version as
/// `libc.so.6`.
const RESOLVERS: [&str; 3] = ["libnss_dns.so.2", "libnss_files.so.2", "libresolv.so.2"];

/// A binary, and how to start it.
#[derive(Clone, Debug)]
pub struct Executable {
    file: PathBuf,
    /// The loader's options, if this is the current binary and was started as `LOADER OPTIONS FILE`.
    loader_options: Option<Vec<OsString>>,
}

/// Why this host cannot start a dynamically linked program.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub(crate) enum LoadError {
    /// The loader is missing, as on Alpine and NixOS, or for a program of another architecture.
    #[error("it needs the loader {}, which this host lacks", .0.display())]
    NoLoader(PathBuf),
    /// A library is missing or too old.
    #[error("the libraries on this host are incompatible: {0}")]
    Libraries(String),
}

impl Executable {
    /// The binary at a path.
    pub fn at(file: impl Into<PathBuf>) -> Self {
        Self { file: file.into(), loader_options: None }
    }

    /// The current process's binary. This also works if the process was started as `ld.so BINARY`, in which case
    /// `/proc/self/exe` points to the loader.
    pub fn current() -> Self {
        Self::through_loader().unwrap_or_else(|| Self::at(PROC_SELF_EXE))
    }

    /// The current binary, if it was started through an explicit loader. The loader removes its options from argv, but
    /// `/proc/self/cmdline` still has them.
    fn through_loader() -> Option<Self> {
        let exe = fs::read_link(PROC_SELF_EXE).ok()?;
        exe.file_name().filter(|name| name.as_bytes().starts_with(b"ld"))?;
        let cmdline = fs::read("/proc/self/cmdline").ok()?;
        let args: Vec<&[u8]> = cmdline.strip_suffix(b"\0")?.split(|byte| *byte == 0).collect();
        let loader_arg_count = args.len().checked_sub(std::env::args_os().len())?;
        let (file, options) = args.get(1..=loader_arg_count)?.split_last()?;
        let options = options.iter().map(|arg| OsStr::from_bytes(arg).to_owned()).collect();
        let file = std::path::absolute(OsStr::from_bytes(file)).ok()?;
        Some(Self { file, loader_options: Some(options) })
    }

    /// The path of the binary.
    pub fn file(&self) -> &Path {
        &self.file
    }

    pub(super) fn has_explicit_loader(&self) -> bool {
        self.loader_options.is_some()
    }

    /// A command that starts the binary. Any library path is passed as a loader option and not in `LD_LIBRARY_PATH`, so
    /// that the binary's child processes do not inherit it.
    pub fn command(&self) -> Command {
        let Some(options) = &self.loader_options else { return Command::new(&self.file) };
        let mut command = Command::new(PROC_SELF_EXE);
        command.args(options).arg(&self.file);
        command
    }

    /// The loader (as `ld.so`) and shared libraries that let the binary run on any Linux of its architecture, keyed by
    /// soname. Empty for a static binary or a script. `env` is added to the environment.
    ///
    /// # Errors
    /// If this host cannot start it.
    pub(crate) fn libraries(
        &self,
        env: &BTreeMap<String, String>,
    ) -> Result<BTreeMap<String, PathBuf>, LoadError> {
        let loader = match &self.loader_options {
            Some(_) => Some(PathBuf::from(PROC_SELF_EXE)),
            None => loader_of(&self.file),
        };
        let Some(loader) = loader else { return Ok(BTreeMap::new()) };
        // Resolve the path first. If it is `/proc/self/exe`, the loader would otherwise inspect itself.
        let file = fs::canonicalize(&self.file).unwrap_or_else(|_| self.file.clone());
        let mut list = Command::new(&loader);
        list.args(self.loader_options.iter().flatten()).arg("--list").arg(file);
        let output = list.envs(env).env_remove("LD_PRELOAD").output();
        let output = output.map_err(|_| LoadError::NoLoader(loader.clone()))?;
        let text =
            String::from_utf8_lossy(&output.stderr) + String::from_utf8_lossy(&output.stdout);
        let missing =
            text.lines().find(|line| line.contains("not found") && !line.contains("weak"));
        if missing.is_some() || !output.status.success() {
            let line = missing.or(text.lines().next()).unwrap_or_default();
            return Err(LoadError::Libraries(line.trim().to_owned()));
        }
        let mut files: BTreeMap<String, PathBuf> =
            text.lines().filter_map(parse_library_line).collect();
        if let Some(libc) = files.get("libc.so.6").cloned() {
            let resolvers = RESOLVERS.map(|name| (name.to_owned(), libc.with_file_name(name)));
            files.extend(resolvers.into_iter().filter(|(_, file)| file.exists()));
        }
        files.insert(LOADER.to_owned(), loader);
        Ok(files)
    }
}

/// Reads a line such as `libc.so.6 => /lib/libc.so.6 (0x7f00)`.
fn parse_library_line(line: &str) -> Option<(String, PathBuf)> {
    let (name, rest) = line.trim().split_once(" => ")?;
    let (file, _address) = rest.rsplit_once(" (")?;
    (!name.contains('/') && !file.is_empty()).then(|| (name.to_owned(), file.into()))
}

/// The loader that a 64-bit, little-endian ELF file names in its program header `PT_INTERP`.
fn loader_of(program: &Path) -> Option<PathBuf> {
    let file = File::open(program).ok()?;
    let read_uint = |offset: u64, size: usize| {
        let mut bytes = [0; 8];
        file.read_exact_at(&mut bytes[..size], offset).ok().map(|()| u64::from_le_bytes(bytes))
    };
    read_uint(0, 6).filter(|start| start.to_le_bytes().starts_with(b"\x7fELF\x02\x01"))?;
    let table_offset = read_uint(32, 8)?;
    let size = read_uint(54, 2)?;
    let count = read_uint(56, 2)?;
    let mut headers = (0..count).map(|index| table_offset.saturating_add(index * size));
    let header = headers.find(|offset| read_uint(*offset, 4) == Some(3))?;
    // 4096 is `PATH_MAX`.
    let mut path = vec![0; usize::try_from(read_uint(header + 32, 8)?.min(4096)).ok()?];
    file.read_exact_at(&mut path, read_uint(header + 8, 8)?).ok()?;
    Some(OsStr::from_bytes(path.split(|byte| *byte == 0).next()?).into())
}
