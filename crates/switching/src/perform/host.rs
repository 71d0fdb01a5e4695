//! Reads and writes the files that the translation of a command line needs.

use std::cell::RefCell;
use std::io::Write as _;
use std::path::{Path, PathBuf};

use multibeam_images::download_small_file;
use multibeam_runner::plugins::definition_files;
use multibeam_support::cache;
use multibeam_support::error::{Error, ErrorKind, OrFail as _};
use multibeam_support::files::{
    MAX_TEXT, read_text, resolve_regular_file, write_creating_dirs, write_error,
};
use multibeam_support::notice::Notices;
use multibeam_text::ShownUrl;
use sha2::{Digest as _, Sha256};
use tempfile::NamedTempFile;

use super::{archive, images};
use crate::request::CurrentRunScope;
use crate::translate::{Host, PluginFile};

/// This machine. Its temporary files are deleted with it.
pub(crate) struct ThisHost {
    working_dir: PathBuf,
    temporary: RefCell<Vec<NamedTempFile>>,
    notices: Notices,
}

impl ThisHost {
    pub(crate) fn new(notices: &Notices) -> Self {
        let working_dir = std::env::current_dir().unwrap_or_default();
        Self { working_dir, temporary: RefCell::default(), notices: notices.clone() }
    }
}

impl Host for ThisHost {
    fn working_dir(&self) -> &Path {
        &self.working_dir
    }

    fn read(&self, path: &Path) -> Result<String, Error> {
        read_text(path)
    }

    fn failed_specs(&self, path: &Path) -> Result<Vec<String>, Error> {
        archive::failed_specs(path)
    }

    async fn plugin_files(&self, source: &str) -> Result<Vec<PluginFile>, Error> {
        if source.contains("://") {
            let name = ShownUrl::new(source).to_string();
            let bytes = download_small_file(source, MAX_TEXT as u64).await.map_err(|error| {
                Error::environment(format!("cannot download the plugin {name}")).caused_by(error)
            })?;
            let text = read_text(&self.write(&bytes)?)?;
            return Ok(vec![PluginFile { name, path: None, text }]);
        }
        let read = |path: PathBuf| {
            let name = path.display().to_string();
            let text = read_text(&path)?;
            Ok(PluginFile { name, path: resolve_regular_file(&path).map(|_| path), text })
        };
        definition_files(Path::new(source))?.into_iter().map(read).collect()
    }

    async fn cluster_release(&self, scope: &CurrentRunScope) -> Result<String, Error> {
        images::cluster_release(scope).await
    }

    fn write_temporary(&self, text: &str) -> Result<PathBuf, Error> {
        self.write(text.as_bytes())
    }

    fn write_lasting(&self, text: &str) -> Result<PathBuf, Error> {
        let name = format!("{}.yaml", hex::encode(&Sha256::digest(text)[..8]));
        let path = cache::directory(&self.notices).join("registry-lists").join(name);
        write_creating_dirs(&path, |out| Ok(out.write_all(text.as_bytes())?))?;
        Ok(path)
    }
}

impl ThisHost {
    fn write(&self, bytes: &[u8]) -> Result<PathBuf, Error> {
        let mut file = NamedTempFile::with_suffix(".yaml").or_fail(ErrorKind::Environment)?;
        let path = file.path().to_owned();
        file.write_all(bytes).map_err(|error| write_error(&path, error))?;
        self.temporary.borrow_mut().push(file);
        Ok(path)
    }
}
