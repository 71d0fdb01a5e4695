//! Reads archives in Sonobuoy's format, with the same size limits as `multibeam verify`.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Component, Path, PathBuf};

use multibeam_reader::sonobuoy_results;
use multibeam_run_format::export::sonobuoy::{
    CLUSTER_HEALTH_PATH, INFO_PATH, RESULTS_FILE, SonobuoyItem,
};
use multibeam_support::error::Error;
use multibeam_support::files::{for_each_archive_file, write_creating_dirs};
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::health::ClusterHealth;

/// The limit on the total size of an archive's summary files.
const MAX_BYTES: usize = 256 << 20;

/// The files of an archive that summarize its plugins and cluster, by path.
pub(super) struct ArchiveSummaries(BTreeMap<String, Vec<u8>>);

fn results_path(plugin: &str) -> String {
    format!("plugins/{plugin}/{RESULTS_FILE}")
}

impl ArchiveSummaries {
    /// Reads an archive, or a directory with its files.
    pub(super) fn read(archive: &Path) -> Result<Self, Error> {
        let mut files = BTreeMap::new();
        let mut bytes_left = MAX_BYTES;
        let mut keep = |name: &str, content: &mut dyn Read| {
            let too_large =
                || io::Error::other(format!("expected at most {} MiB of results", MAX_BYTES >> 20));
            let bytes =
                multibeam_files::read_at_most(content, bytes_left as u64)?.ok_or_else(too_large)?;
            bytes_left -= bytes.len();
            files.insert(name.to_owned(), bytes);
            Ok(())
        };
        if archive.is_dir() {
            let plugins = fs::read_dir(archive.join("plugins")).into_iter().flatten().flatten();
            let names = plugins.map(|plugin| results_path(&plugin.file_name().to_string_lossy()));
            for name in names.chain([INFO_PATH, CLUSTER_HEALTH_PATH].map(str::to_owned)) {
                visit_archive_file(archive, &name, &mut |content| keep(&name, content))?;
            }
        } else {
            each_file(archive, &mut |name, content| {
                let is_results =
                    name.split('/').nth(1).is_some_and(|plugin| name == results_path(plugin));
                let is_summary = is_results || [INFO_PATH, CLUSTER_HEALTH_PATH].contains(&name);
                if is_summary { keep(name, content) } else { Ok(()) }
            })?;
        }
        Ok(Self(files))
    }

    pub(super) fn file(&self, name: &str) -> Result<&[u8], Error> {
        let content = self.0.get(name).map(Vec::as_slice);
        content.ok_or_else(|| Error::input(format!("the archive has no {name}")))
    }

    fn json<T: DeserializeOwned>(&self, name: &str) -> Result<T, Error> {
        serde_json::from_slice(self.file(name)?)
            .map_err(|error| Error::input(name).caused_by(error))
    }

    /// Archives of Sonobuoy before v0.56 have no such file.
    pub(super) fn health(&self) -> Result<ClusterHealth, Error> {
        if self.0.contains_key(CLUSTER_HEALTH_PATH) {
            self.json(CLUSTER_HEALTH_PATH)
        } else {
            Ok(ClusterHealth::default())
        }
    }

    pub(super) fn plugins(&self) -> Result<Vec<String>, Error> {
        let names = serde_json::from_value(self.json::<Value>(INFO_PATH)?["plugins"].take()).ok();
        names
            .filter(|names: &Vec<String>| !names.is_empty())
            .ok_or_else(|| Error::input("the archive names no plugins"))
    }

    pub(super) fn results_file(&self, plugin: &str) -> Result<&[u8], Error> {
        self.file(&results_path(plugin))
    }

    pub(super) fn results(&self, plugin: &str) -> Result<SonobuoyItem, Error> {
        sonobuoy_results(self.results_file(plugin)?)
            .map_err(|error| Error::input(results_path(plugin)).caused_by(error))
    }
}

/// The names of the specs that have failed in an archive.
pub(super) fn failed_specs(archive: &Path) -> Result<Vec<String>, Error> {
    let results = ArchiveSummaries::read(archive)?.results("e2e")?;
    let tests = results.leaves();
    // Ginkgo v1 does not mark specs.
    let marker = if tests.iter().any(|test| test.name.starts_with("[It] ")) { "[It] " } else { "" };
    let failed = tests.into_iter().filter(|test| test.has_failed());
    Ok(failed.filter_map(|test| test.name.strip_prefix(marker)).map(str::to_owned).collect())
}

/// Passes one file of an archive or directory to `visit`, and returns whether the file exists.
pub(super) fn visit_archive_file(
    archive: &Path,
    name: &str,
    visit: &mut dyn FnMut(&mut dyn Read) -> io::Result<()>,
) -> Result<bool, Error> {
    let mut exists = false;
    if archive.is_dir() {
        // The name may come from untrusted results, and symlinks may point outside the directory.
        let canonical = |path: &Path| fs::canonicalize(path).ok();
        let is_inside =
            |path: &PathBuf| canonical(archive).is_some_and(|root| path.starts_with(root));
        let Some(path) =
            canonical(&archive.join(name)).filter(|path| is_inside(path) && path.is_file())
        else {
            return Ok(false);
        };
        let read = File::open(&path).and_then(|mut file| visit(&mut file));
        return read
            .map(|()| true)
            .map_err(|error| Error::input(path.display().to_string()).caused_by(error));
    }
    let normalized: PathBuf =
        Path::new(name).components().filter(|part| *part != Component::CurDir).collect();
    each_file(archive, &mut |entry_name, content| {
        if exists || Path::new(entry_name) != normalized {
            return Ok(());
        }
        exists = true;
        visit(content)
    })?;
    Ok(exists)
}

pub(super) fn unpack(archive: &Path, directory: &Path) -> Result<(), Error> {
    each_file(archive, &mut |name, content| {
        let copied =
            write_creating_dirs(&directory.join(name), |out| Ok(io::copy(content, out).map(drop)?));
        copied.map_err(|error| io::Error::other(error.to_string()))
    })
}

/// Passes each file of an archive to `visit`. The names are safe to join to a directory, since none can lead outside
/// the archive's root.
fn each_file(
    archive: &Path,
    visit: &mut dyn FnMut(&str, &mut dyn Read) -> io::Result<()>,
) -> Result<(), Error> {
    let path = archive.display();
    match File::open(archive).and_then(|file| for_each_archive_file(file, "it", visit)) {
        Ok(true) => Ok(()),
        Ok(false) => Err(Error::input(format!("{path} is not an archive"))),
        Err(error) => Err(Error::input(path.to_string()).caused_by(error)),
    }
}
