//! What the translation of a Sonobuoy command line needs from outside.

use std::path::{Path, PathBuf};

use multibeam_support::error::Error;

use crate::request::CurrentRunScope;

/// The text of a plugin's definition.
#[derive(Clone, Debug)]
pub struct PluginFile {
    /// How messages call the file.
    pub name: String,
    /// Where another process can read it again, which is not so for a download or a pipe.
    pub path: Option<PathBuf>,
    /// The content.
    pub text: String,
}

/// The files, downloads, and clusters that a command line refers to.
#[expect(clippy::missing_errors_doc, reason = "each method fails if its I/O does")]
pub trait Host {
    /// The directory that relative paths start from.
    fn working_dir(&self) -> &Path;
    /// The text of a file.
    fn read(&self, path: &Path) -> Result<String, Error>;
    /// The names of the specs that have failed in an archive.
    fn failed_specs(&self, archive: &Path) -> Result<Vec<String>, Error>;
    /// The definitions in a file, in a directory, or at a URL.
    fn plugin_files(&self, source: &str) -> impl Future<Output = Result<Vec<PluginFile>, Error>>;
    /// The release of a cluster, such as `v1.36.2`.
    fn cluster_release(
        &self,
        scope: &CurrentRunScope,
    ) -> impl Future<Output = Result<String, Error>>;
    /// Writes a private file that lasts as long as this command.
    fn write_temporary(&self, text: &str) -> Result<PathBuf, Error>;
    /// Writes a file without secrets that outlasts the run.
    fn write_lasting(&self, text: &str) -> Result<PathBuf, Error>;
}
