//! The on-disk cache of discoveries. A discovery is a suite's list of specs (its catalog), plus the report of its dry
//! run. If an entry cannot be read, the specs are listed again.

mod seed_info;

use std::fs::{self, File};
use std::io::{self, Read as _};
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, SystemTime};

use multibeam_ginkgo::argv::given::{replace_values, take_flag_values};
use multibeam_ginkgo::catalog::Catalog;
use multibeam_model::secrets::redact_arguments;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

pub(super) use self::seed_info::SeedInfo;
use super::file_memo::Stamp;
use super::{Binary, DiscoverError, DiscoverOptions};

/// The format version of the cache files. Catalogs are versioned separately.
const FORMAT: u32 = 5;

/// How many discoveries are kept. Each takes about 25 MB for Kubernetes' suite, and every run with a random seed adds
/// one.
const MAX_ENTRIES: usize = 8;

/// Discoveries that were used within this time are always kept, because another process may be about to read them.
const MIN_RETENTION: Duration = Duration::from_secs(60 * 60);

/// How many bytes of a file named by a suite flag are hashed into the key.
const MAX_HASHED_FILE_BYTES: u64 = 1 << 20;

/// The flags of Kubernetes' suite that differ between clusters, and have no effect on its specs.
const CONNECTION_FLAGS: [&str; 4] = ["kubeconfig", "context", "host", "kubectl-path"];

/// The file name suffix for [`SeedInfo`].
const SEEDS_SUFFIX: &str = ".seeds.json";

/// The file with the [`KnownDigest`].
const DIGEST_FILE: &str = "last-suite.json";

/// A hash of all inputs of a discovery.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct CacheKey(String);

impl CacheKey {
    pub(super) fn new(binary: &Binary, options: &DiscoverOptions) -> Self {
        Self::with_seed(binary, options, options.seed)
    }

    /// A key that ignores the seed, the focus, skip, and label filter, and the flags that only say how to reach the cluster.
    pub(super) fn ignoring_seed(binary: &Binary, options: &DiscoverOptions) -> Self {
        let mut generalized = options.clone();
        take_flag_values(&mut generalized.options.args, &CONNECTION_FLAGS);
        if generalized.options.selects_by_names_and_labels() {
            generalized.options.focus = vec!["*".to_owned()];
            generalized.options.skip.clear();
            generalized.options.label_filter = None;
        }
        Self::with_seed(binary, &generalized, -1)
    }

    fn with_seed(binary: &Binary, options: &DiscoverOptions, seed: i64) -> Self {
        let mut digest = Sha256::new();
        // Prefix each value with its length, so that ("ab", "c") differs from ("a", "bc").
        let mut add = |bytes: &[u8]| {
            digest.update((bytes.len() as u64).to_le_bytes());
            digest.update(bytes);
        };
        // Hash the constant 3 rather than `FORMAT`, so that keys stay the same as in format 3. A new discovery then
        // overwrites its format 3 entry, which may contain secrets.
        add(&3_u32.to_le_bytes());
        add(binary.digest.as_bytes());
        add(options.directory.as_os_str().as_bytes());
        for argument in options.options.identifying_args(seed) {
            add(argument.as_bytes());
        }
        contents_of_flag_files(options).iter().for_each(|content| add(content));
        for (name, value) in &options.env {
            add(name.as_bytes());
            add(value.as_bytes());
        }
        Self(hex::encode(digest.finalize()))
    }
}

/// The contents of the files whose paths are passed in the suite's own flags. Some of these files, such as that of
/// `--storage.testdriver`, determine spec names. The kubeconfig is excluded: it differs for each cluster, and does not
/// affect the specs.
fn contents_of_flag_files(options: &DiscoverOptions) -> Vec<Vec<u8>> {
    let mut contents = Vec::new();
    replace_values(&mut options.options.args.clone(), |flag, value| {
        let path = options.directory.join(value);
        let is_input =
            flag != "kubeconfig" && !flag.starts_with("ginkgo.") && !flag.starts_with("test.");
        if is_input && let Some(file) = path.is_file().then(|| File::open(&path).ok()).flatten() {
            let mut content = Vec::new();
            // The suite itself reports unreadable files.
            let _ = file.take(MAX_HASHED_FILE_BYTES).read_to_end(&mut content);
            contents.push(content);
        }
        None
    });
    contents
}

/// A directory of discoveries.
#[derive(Debug)]
pub(super) struct DiscoveryCache {
    directory: PathBuf,
}

#[derive(Serialize, Deserialize)]
struct Entry {
    format: u32,
    /// The SHA-256 of the dry run's report, to make sure that the two files belong together.
    #[serde(rename = "dry_run")]
    dry_run_digest: String,
    catalog: String,
}

/// The digest of the suite that was hashed last, and the state of its file at that time.
#[derive(Serialize, Deserialize)]
struct KnownDigest {
    path: PathBuf,
    stamp: Stamp,
    digest: String,
}

fn is_of_earlier_format(entry: &Path) -> bool {
    let mut start = [0; 12];
    File::open(entry).and_then(|mut file| file.read_exact(&mut start)).is_ok()
        && (1..FORMAT).any(|format| start == format!(r#"{{"format":{format},"#).as_bytes())
}

impl DiscoveryCache {
    pub(super) fn open(directory: &Path) -> Result<Self, DiscoverError> {
        let failed = |cause| DiscoverError::Cache { directory: directory.to_owned(), cause };
        fs::create_dir_all(directory)
            .and_then(|()| fs::canonicalize(directory))
            .map(|directory| Self { directory })
            .map_err(failed)
    }

    fn paths(&self, key: &CacheKey) -> (PathBuf, PathBuf) {
        let path = |kind| self.directory.join(format!("{}.{kind}.json", key.0));
        (path("catalog"), path("dry-run"))
    }

    /// Loads a discovery: its catalog, and the path of the dry run's report.
    pub(super) fn load(&self, key: &CacheKey) -> Option<(Catalog, PathBuf)> {
        let (entry_path, dry_run_path) = self.paths(key);
        let entry = fs::read(&entry_path).ok()?;
        let read = || -> Option<Catalog> {
            let entry: Entry = serde_json::from_slice(&entry).ok()?;
            let dry_run = fs::read(&dry_run_path).ok()?;
            let intact = entry.format == FORMAT
                && entry.dry_run_digest == hex::encode(Sha256::digest(dry_run));
            if !intact {
                return None;
            }
            Catalog::from_json(entry.catalog.as_bytes()).ok()
        };
        let catalog = read();
        if catalog.is_none() {
            tracing::warn!(path = %entry_path.display(), "a cached discovery cannot be used, discovering the suite again");
        }
        let catalog = catalog?;
        if redact_arguments(&catalog.arguments) != catalog.arguments {
            // An earlier release has stored unredacted secrets in this entry.
            let _ = fs::remove_file(&entry_path);
            return None;
        }
        // Update the modification time, which eviction uses as the time of last use. A failure is harmless.
        let used = File::open(&entry_path).and_then(|file| file.set_modified(SystemTime::now()));
        if let Err(error) = used {
            tracing::debug!(path = %entry_path.display(), %error, "cannot update the time of use");
        }
        Some((catalog, dry_run_path))
    }

    /// Loads the metadata for a key from [`CacheKey::ignoring_seed`].
    pub(super) fn load_seed_info(&self, seedless_key: &CacheKey) -> Option<SeedInfo> {
        let seed_info: SeedInfo =
            serde_json::from_slice(&fs::read(self.seeds_path(seedless_key)).ok()?).ok()?;
        (seed_info.format == FORMAT).then_some(seed_info)
    }

    /// Stores the metadata after the suite has listed its specs.
    pub(super) fn store_listing_info(
        &self,
        seedless_key: &CacheKey,
        latest_key: &CacheKey,
        is_order_computable: Option<bool>,
        ran_no_nodes: bool,
    ) {
        let seed_info = SeedInfo::new(latest_key, is_order_computable, ran_no_nodes);
        self.store_seed_info(seedless_key, &seed_info);
    }

    /// Stores the metadata. Errors are ignored, because it is only an optimization.
    pub(super) fn store_seed_info(&self, seedless_key: &CacheKey, seed_info: &SeedInfo) {
        let bytes = serde_json::to_vec(seed_info).expect("strings and numbers can be written");
        let written = self.make_scratch().and_then(|scratch| {
            write_atomically(scratch.path(), &self.seeds_path(seedless_key), &bytes)
        });
        if let Err(error) = written {
            tracing::debug!(path = %self.directory.display(), %error, "cannot keep what is known about seeds");
        }
    }

    /// The digest of the suite at `path`, if that was hashed last and has not changed.
    pub(super) fn load_digest(&self, path: &Path, stamp: Stamp) -> Option<String> {
        let bytes = fs::read(self.directory.join(DIGEST_FILE)).ok()?;
        let known: KnownDigest = serde_json::from_slice(&bytes).ok()?;
        (known.path == path && known.stamp == stamp).then_some(known.digest)
    }

    /// Stores a suite's digest. Errors are ignored, because the suite can be hashed again.
    pub(super) fn store_digest(&self, binary: &Binary, stamp: Stamp) {
        let known = KnownDigest { path: binary.path.clone(), stamp, digest: binary.digest.clone() };
        let write = || -> io::Result<()> {
            let path = self.directory.join(DIGEST_FILE);
            write_atomically(self.make_scratch()?.path(), &path, &serde_json::to_vec(&known)?)
        };
        if let Err(error) = write() {
            tracing::debug!(path = %self.directory.display(), %error, "cannot keep the suite's digest");
        }
    }

    fn seeds_path(&self, seedless_key: &CacheKey) -> PathBuf {
        self.directory.join(format!("{}{SEEDS_SUFFIX}", seedless_key.0))
    }

    /// Stores a discovery, and returns the path of the dry run's report.
    pub(super) fn store(
        &self,
        key: &CacheKey,
        catalog: &Catalog,
        dry_run: &[u8],
    ) -> Result<PathBuf, DiscoverError> {
        let (entry_path, dry_run_path) = self.paths(key);
        let catalog = String::from_utf8(catalog.to_json()).expect("JSON is UTF-8");
        let entry =
            Entry { format: FORMAT, dry_run_digest: hex::encode(Sha256::digest(dry_run)), catalog };
        let entry = serde_json::to_vec(&entry).expect("strings and numbers can be written");
        let write = || -> io::Result<()> {
            let scratch = self.make_scratch()?;
            // Write the catalog file last: a discovery counts as cached only once that file exists.
            write_atomically(scratch.path(), &dry_run_path, dry_run)?;
            write_atomically(scratch.path(), &entry_path, &entry)
        };
        let action = format!("write to the cache directory {}", self.directory.display());
        write().map_err(DiscoverError::io(action))?;
        if let Err(error) = self.prune(SystemTime::now()) {
            tracing::warn!(path = %self.directory.display(), %error, "cannot remove old discoveries");
        }
        Ok(dry_run_path)
    }

    /// Removes the discovery whose dry-run report is at this path. Also removes all seed metadata, so that the next
    /// discovery lists the specs, and does not derive them from the entry for another seed.
    pub(super) fn invalidate(dry_run: &Path) -> io::Result<()> {
        let entry = dry_run.with_extension("").with_extension("catalog.json");
        for file in fs::read_dir(dry_run.parent().unwrap_or(dry_run))? {
            let path = file?.path();
            if path == entry || path.to_string_lossy().ends_with(SEEDS_SUFFIX) {
                fs::remove_file(path)?;
            }
        }
        Ok(())
    }

    /// Evicts the least recently used discoveries.
    fn prune(&self, now: SystemTime) -> io::Result<()> {
        let mut entries = Vec::new();
        let mut seeds = Vec::new();
        for file in fs::read_dir(&self.directory)? {
            let path = file?.path();
            let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
            if let Some(key) = name.strip_suffix(".catalog.json") {
                let key = CacheKey(key.to_owned());
                if is_of_earlier_format(&path) {
                    // It cannot be used any more, and may have secrets.
                    fs::remove_file(&path)?;
                    let _ = fs::remove_file(self.paths(&key).1);
                } else {
                    entries.push((fs::metadata(&path)?.modified()?, key));
                }
            } else if name.ends_with(SEEDS_SUFFIX) {
                seeds.push(path);
            }
        }
        entries.sort_by_key(|(last_used, _)| std::cmp::Reverse(*last_used));
        for (last_used, key) in entries.into_iter().skip(MAX_ENTRIES) {
            if now.duration_since(last_used).is_ok_and(|age| age > MIN_RETENTION) {
                let (entry, dry_run) = self.paths(&key);
                // Remove the catalog file first, so that no reader finds it without its dry-run report.
                fs::remove_file(entry)?;
                fs::remove_file(dry_run)?;
            }
        }
        for path in seeds {
            let seed_info: Option<SeedInfo> = serde_json::from_slice(&fs::read(&path)?).ok();
            if seed_info.is_none_or(|seeds| !self.paths(&seeds.latest_key()).0.exists()) {
                fs::remove_file(path)?;
            }
        }
        Ok(())
    }

    /// Creates a temporary directory inside the cache.
    pub(super) fn create_scratch_dir(&self) -> Result<ScratchDir, DiscoverError> {
        let action = format!("write to the cache directory {}", self.directory.display());
        self.make_scratch().map_err(DiscoverError::io(action))
    }

    fn make_scratch(&self) -> io::Result<ScratchDir> {
        static NEXT: AtomicU64 = AtomicU64::new(0);
        loop {
            let number = NEXT.fetch_add(1, Ordering::Relaxed);
            let path = self.directory.join(format!("tmp-{}-{number}", std::process::id()));
            match fs::create_dir(&path) {
                Ok(()) => return Ok(ScratchDir(path)),
                // An earlier process with the same id has left it.
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
                Err(error) => return Err(error),
            }
        }
    }
}

/// Writes a file atomically: readers see either all of it or nothing.
fn write_atomically(scratch: &Path, path: &Path, bytes: &[u8]) -> io::Result<()> {
    multibeam_files::AtomicFile::new(path, scratch.join("new")).write(bytes)
}

/// A temporary directory that is removed on drop.
#[derive(Debug)]
pub(super) struct ScratchDir(PathBuf);

impl ScratchDir {
    pub(super) fn path(&self) -> &Path {
        &self.0
    }
}

impl Drop for ScratchDir {
    fn drop(&mut self) {
        if let Err(error) = fs::remove_dir_all(&self.0) {
            tracing::warn!(path = %self.0.display(), %error, "cannot remove a temporary directory");
        }
    }
}

#[cfg(test)]
mod tests {
    use multibeam_ginkgo::argv::SuiteOptions;

    use super::*;

    #[test]
    fn a_digest_is_known_only_for_the_same_file_in_the_same_state() {
        let directory = tempfile::tempdir().unwrap();
        let cache = DiscoveryCache::open(directory.path()).unwrap();
        let binary = Binary { path: "/e2e.test".into(), digest: "abc".to_owned() };
        let stamp = ([1, 2, 3], [4, 5]);
        cache.store_digest(&binary, stamp);
        assert_eq!(cache.load_digest(&binary.path, stamp).as_deref(), Some("abc"));
        assert_eq!(cache.load_digest(&binary.path, ([1, 2, 3], [4, 6])), None);
        assert_eq!(cache.load_digest(Path::new("/other.test"), stamp), None);
    }

    #[test]
    fn a_file_that_a_flag_names_is_part_of_the_key_unless_it_is_a_kubeconfig() {
        let directory = tempfile::tempdir().unwrap();
        let changes_key = |args: &[&str]| {
            let args = args.iter().map(|&arg| arg.to_owned()).collect();
            let options = DiscoverOptions {
                suite: PathBuf::new(),
                options: SuiteOptions { args, ..SuiteOptions::default() },
                seed: 1,
                env: Vec::new(),
                directory: directory.path().to_owned(),
                cache: PathBuf::new(),
                timeout: Duration::ZERO,
                allow_programmatic_focus: false,
            };
            let binary = Binary { path: PathBuf::new(), digest: String::new() };
            let [old, new] = ["Name: old", "Name: new"].map(|content| {
                fs::write(directory.path().join("file.yaml"), content).unwrap();
                CacheKey::ignoring_seed(&binary, &options)
            });
            old != new
        };
        assert!(changes_key(&["-storage.testdriver=./file.yaml"]));
        assert!(changes_key(&["--storage.testdriver", "file.yaml"]));
        assert!(!changes_key(&["--kubeconfig=file.yaml"]));
    }

    #[test]
    fn the_newest_discoveries_and_those_in_use_stay() {
        let directory = tempfile::tempdir().unwrap();
        let cache = DiscoveryCache::open(directory.path()).unwrap();
        let now = SystemTime::now();
        // The higher the number, the older the entry. Every second one was used within the last hour.
        for number in 0..20_u32 {
            let (entry, dry_run) = cache.paths(&CacheKey(number.to_string()));
            fs::write(&dry_run, b"{}").unwrap();
            let file = File::create(&entry).unwrap();
            let age = Duration::from_secs(60 * u64::from(number));
            let age = if number.is_multiple_of(2) { age } else { age + 2 * MIN_RETENTION };
            file.set_modified(now - age).unwrap();
        }
        cache.prune(now).unwrap();
        let remaining = |number: &u32| cache.paths(&CacheKey(number.to_string())).0.exists();
        let remaining: Vec<u32> = (0..20).filter(remaining).collect();
        assert_eq!(
            remaining,
            [0, 2, 4, 6, 8, 10, 12, 14, 16, 18],
            "those in use are the newest as well"
        );
        for number in (0..20_u32).step_by(2) {
            let (_, dry_run) = cache.paths(&CacheKey(number.to_string()));
            fs::remove_file(dry_run).unwrap();
        }
        let files: Vec<_> = fs::read_dir(directory.path()).unwrap().collect();
        assert_eq!(files.len(), 10, "both files of a discovery are removed: {files:?}");
    }
}
