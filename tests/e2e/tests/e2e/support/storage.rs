//! The ways in which CI systems keep the directory of a run.

use std::fs::{self, File, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use multibeam_e2e::{Program, copy_program, program_path};
use multibeam_files::files_below;
use zip::write::SimpleFileOptions;
use zip::{ZipArchive, ZipWriter};

use super::generated::GeneratedSuite;

/// The id of the user `nobody`.
const NOBODY: u32 = 65534;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Storage {
    AsItIs,
    WithoutHiddenFiles,
    TarGz,
    Zip,
    /// The reader is not its owner.
    OfAnotherUser,
}

impl Storage {
    pub(crate) const ALL: [Self; 5] =
        [Self::AsItIs, Self::WithoutHiddenFiles, Self::TarGz, Self::Zip, Self::OfAnotherUser];

    /// Copies a run into a results directory, and returns the copy or the archive.
    pub(crate) fn store(self, run: &Path, results: &Path) -> PathBuf {
        let (from, name) = (run.parent().unwrap(), run.file_name().unwrap());
        let to = results.join(name);
        fs::create_dir_all(results).unwrap();
        let files = files_below(run).filter(|file| run.join(file).is_file());
        match self {
            Self::TarGz => {
                let to = to.with_extension("tar.gz");
                let mut tar = Command::new("tar");
                tar.args(["--warning=none", "-czf"]).arg(&to).arg("-C").arg(from).arg(name);
                // Status 1 says that a file of a running run has changed meanwhile.
                assert!(matches!(tar.status().unwrap().code(), Some(0 | 1)));
                return to;
            }
            Self::Zip => {
                let to = to.with_extension("zip");
                let mut zip = ZipWriter::new(File::create(&to).unwrap());
                for file in files {
                    zip.start_file_from_path(
                        Path::new(name).join(&file),
                        SimpleFileOptions::default(),
                    )
                    .unwrap();
                    io::copy(&mut File::open(run.join(file)).unwrap(), &mut zip).unwrap();
                }
                zip.finish().unwrap();
                return to;
            }
            Self::AsItIs | Self::WithoutHiddenFiles | Self::OfAnotherUser => {
                for file in files {
                    fs::create_dir_all(to.join(&file).parent().unwrap()).unwrap();
                    fs::copy(run.join(&file), to.join(&file)).unwrap();
                }
            }
        }
        let hidden = to.join(".multibeam");
        match self {
            Self::OfAnotherUser if hidden.exists() && nix::unistd::geteuid().is_root() => {
                fs::set_permissions(hidden, Permissions::from_mode(0o700)).unwrap();
            }
            // Only root can become another user, who sees no more than this.
            Self::WithoutHiddenFiles | Self::OfAnotherUser => drop(fs::remove_dir_all(hidden)),
            Self::AsItIs | Self::TarGz | Self::Zip => {}
        }
        to
    }

    /// Replaces an archive with its content.
    pub(crate) fn unpack(self, stored: &Path) {
        let results = stored.parent().unwrap();
        match self {
            Self::TarGz => {
                let mut tar = Command::new("tar");
                assert!(
                    tar.arg("-xzf").arg(stored).arg("-C").arg(results).status().unwrap().success()
                );
            }
            Self::Zip => {
                ZipArchive::new(File::open(stored).unwrap()).unwrap().extract(results).unwrap()
            }
            Self::AsItIs | Self::WithoutHiddenFiles | Self::OfAnotherUser => return,
        }
        fs::remove_file(stored).unwrap();
    }

    /// Starts a command as the reader of such results. It may write to `out`.
    pub(crate) fn start(self, suite: &GeneratedSuite, line: &str) -> Program {
        let root = suite.scratch.path();
        fs::create_dir_all(root.join("out")).unwrap();
        if self != Self::OfAnotherUser || !nix::unistd::geteuid().is_root() {
            return suite.start(line);
        }
        // That user may not be able to reach the build directory.
        let copy = root.join("multibeam");
        if !copy.exists() && fs::hard_link(program_path(), &copy).is_err() {
            copy_program(&program_path(), &copy);
        }
        for (path, mode) in [(root, 0o755), (&root.join("out"), 0o777)] {
            fs::set_permissions(path, Permissions::from_mode(mode)).unwrap();
        }
        let original = suite.command(line);
        let mut command = suite.scratch.multibeam_at(&copy, original.get_args());
        command.envs(original.get_envs().filter_map(|(name, value)| Some((name, value?))));
        command.env("XDG_CACHE_HOME", root.join("out/cache")).uid(NOBODY).gid(NOBODY);
        Program::start(command)
    }
}
