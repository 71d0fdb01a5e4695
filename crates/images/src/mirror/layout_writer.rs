//! Writes images to an OCI layout directory, and packs it into an archive.

use std::collections::BTreeSet;
use std::fs::{self, File, TryLockError};
use std::io::{self, BufWriter, Read, Write as _};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};

use multibeam_files::AtomicFile;
use multibeam_text::with_hint;
use oci_spec::distribution::Reference;
use serde_json::{Value, json};

use crate::error::ImageError;
use crate::files::{FileSlice, FileTree, read_small_file};
use crate::layout::{
    DOCKER_MANIFEST_FILE, FULL_NAME_ANNOTATION, INDEX_FILE, ImageLayout, REF_NAME_ANNOTATION,
    blob_path,
};
use crate::limits::{MAX_ARCHIVE_BYTES, MAX_JSON_BYTES};
use crate::manifest::{Digest, Manifest, ManifestContent, OCI_INDEX};
use crate::scratch::LockedTempDir;

/// A directory with an OCI layout. Every file is written atomically.
pub(super) struct LayoutWriter {
    path: PathBuf,
    scratch: LockedTempDir,
    next_temp_id: AtomicU64,
    /// Locks an archive's staging directory against other commands.
    lock: Option<File>,
}

impl LayoutWriter {
    pub(super) fn new(path: &Path) -> Result<Self, ImageError> {
        let blobs = path.join("blobs/sha256");
        fs::create_dir_all(&blobs).map_err(ImageError::writing(&blobs))?;
        let scratch = LockedTempDir::new(path)?;
        let next = AtomicU64::new(0);
        let writer = Self { path: path.to_owned(), scratch, next_temp_id: next, lock: None };
        writer.write("oci-layout", &mut &br#"{"imageLayoutVersion":"1.0.0"}"#[..])?;
        Ok(writer)
    }

    /// Opens the staging directory for an archive, and fills it with the archive's existing images.
    pub(super) fn for_archive(archive: &Path, path: &Path) -> Result<Self, ImageError> {
        let is_new = !path.exists();
        let mut writer = Self::new(path)?;
        let lock = File::open(path).map_err(ImageError::writing(path))?;
        // Ignore all other errors, because some network file systems cannot lock directories.
        if let Err(TryLockError::WouldBlock) = lock.try_lock() {
            let busy = io::Error::other("another command is writing it");
            return Err(ImageError::writing(archive)(busy));
        }
        writer.lock = Some(lock);
        if fs::metadata(archive).is_ok_and(|file| file.len() > 0)
            && let Err(error) = writer.unpack(archive)
        {
            if is_new {
                writer.remove()?;
            }
            let hint = with_hint(
                format!("images cannot be added to it: {error}"),
                "choose another name, or delete it",
            );
            return Err(ImageError::malformed(archive.display(), hint));
        }
        Ok(writer)
    }

    fn unpack(&self, archive: &Path) -> Result<(), ImageError> {
        let layout = ImageLayout::open(archive, self.scratch.path())?;
        let (mut images, blobs) = layout.index_entries_and_blobs()?;
        for digest in blobs.iter().filter(|digest| !self.has_blob(digest)) {
            self.put_blob(digest, &mut layout.blob(digest, MAX_ARCHIVE_BYTES)?.reader())?;
        }
        // Entries staged by an earlier attempt are newer than the archive's.
        self.edit_index(|newer| {
            images.retain(|old| !newer.iter().any(|new| is_same_entry(old, new)));
            newer.splice(..0, images);
        })
    }

    /// Whether a blob exists and matches its digest.
    pub(super) fn has_blob(&self, digest: &Digest) -> bool {
        self.open_blob(digest).is_some()
    }

    /// Opens a blob, unless it is missing or does not match its digest.
    pub(super) fn open_blob(&self, digest: &Digest) -> Option<FileSlice> {
        let blob = FileTree::Directory(self.path.clone()).open(&blob_path(digest)).ok()?;
        (blob.digest().ok()? == *digest).then_some(blob)
    }

    /// The manifest that [`Self::add_to_index`] would replace, unless it is damaged.
    pub(super) fn tagged_manifest(&self, image: &Reference) -> Option<Manifest> {
        let index: Value =
            serde_json::from_slice(&read_small_file(&self.path.join(INDEX_FILE)).ok()?).ok()?;
        let named = json!({"annotations": {FULL_NAME_ANNOTATION: image.whole()}});
        let entry =
            index["manifests"].as_array()?.iter().rfind(|entry| is_same_entry(entry, &named))?;
        let blob = self.open_blob(&serde_json::from_value(entry["digest"].clone()).ok()?)?;
        Manifest::parse(
            &image.whole(),
            blob.check_size(MAX_JSON_BYTES).ok()?.read_to_vec().ok()?.into(),
        )
        .ok()
    }

    pub(super) fn put_blob(
        &self,
        digest: &Digest,
        content: &mut dyn Read,
    ) -> Result<(), ImageError> {
        if self.has_blob(digest) { Ok(()) } else { self.write(&blob_path(digest), content) }
    }

    /// Adds an image to `index.json`, replacing any older entry with the same name.
    pub(super) fn add_to_index(
        &self,
        image: &Reference,
        manifest: &Manifest,
    ) -> Result<(), ImageError> {
        let name = image.whole();
        let entry = json!({
            "mediaType": manifest.media_type,
            "digest": manifest.digest,
            "size": manifest.bytes.len(),
            "annotations": {REF_NAME_ANNOTATION: name, FULL_NAME_ANNOTATION: name},
        });
        self.edit_index(|images| {
            images.retain(|existing| !is_same_entry(existing, &entry));
            images.push(entry);
        })
    }

    fn edit_index(&self, edit: impl FnOnce(&mut Vec<Value>)) -> Result<(), ImageError> {
        // Lock out other commands, which may be adding images to the same index.
        let lock = File::open(self.path.join("blobs"));
        if let Ok(blobs) = &lock {
            drop(blobs.lock());
        }
        let path = self.path.join(INDEX_FILE);
        let mut images: Vec<Value> = match read_small_file(&path) {
            Ok(bytes) => {
                let mut index: Value = serde_json::from_slice(&bytes)
                    .map_err(|error| ImageError::malformed(path.display(), error))?;
                match index["manifests"].take() {
                    Value::Array(images) => images,
                    _ => Vec::new(),
                }
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
            Err(error) => return Err(ImageError::reading(&path)(error)),
        };
        edit(&mut images);
        let index = json!({"schemaVersion": 2, "mediaType": OCI_INDEX, "manifests": images});
        self.write(INDEX_FILE, &mut index.to_string().as_bytes())
    }

    /// The `manifest.json` of `docker save`, which Docker's classic image store needs. It has no platforms, so there is
    /// none if an image is for several.
    fn docker_manifest(&self) -> Result<Option<Value>, ImageError> {
        let layout = ImageLayout::open(&self.path, self.scratch.path())?;
        let mut entries = Vec::new();
        for image in layout.images() {
            let mut manifest = layout.manifest(&image.digest)?;
            if let ManifestContent::Index(platforms) = &manifest.content {
                let present: Vec<_> =
                    platforms.iter().filter(|entry| layout.has_blob(&entry.digest)).collect();
                let [only] = present[..] else { return Ok(None) };
                manifest = layout.manifest(&only.digest)?;
            }
            let ManifestContent::Image { config, layers } = manifest.content else {
                return Ok(None);
            };
            let tags = image
                .full_names()
                .into_iter()
                .map(|name| name.split('@').next().unwrap_or_default().to_owned());
            let has_tag =
                |name: &String| name.rsplit('/').next().is_some_and(|last| last.contains(':'));
            entries.push(json!({
                "Config": blob_path(&config.digest),
                "RepoTags": tags.filter(has_tag).collect::<BTreeSet<_>>(),
                "Layers": layers.iter().map(|layer| blob_path(&layer.digest)).collect::<Vec<_>>(),
            }));
        }
        Ok(Some(entries.into()))
    }

    /// Packs the layout into an archive, atomically replacing any older one.
    pub(super) fn pack(&self, archive: &Path) -> Result<(), ImageError> {
        let temp_path = self.scratch.path().join("new.tar");
        let mut names = vec!["oci-layout".to_owned(), INDEX_FILE.to_owned()];
        if self.path.join(INDEX_FILE).exists()
            && let Some(manifest) = self.docker_manifest()?
        {
            self.write(DOCKER_MANIFEST_FILE, &mut manifest.to_string().as_bytes())?;
            names.push(DOCKER_MANIFEST_FILE.to_owned());
        }
        let pack = |file: &mut File| -> io::Result<()> {
            let mut builder = tar::Builder::new(BufWriter::new(file));
            builder.mode(tar::HeaderMode::Deterministic);
            let mut blobs = Vec::new();
            for blob in fs::read_dir(self.path.join("blobs/sha256"))? {
                blobs.push(format!("blobs/sha256/{}", blob?.file_name().to_string_lossy()));
            }
            blobs.sort();
            names.extend(blobs);
            for name in names.iter().filter(|name| self.path.join(name).is_file()) {
                builder.append_path_with_name(self.path.join(name), name)?;
            }
            builder.into_inner()?.flush()
        };
        AtomicFile::new(archive, temp_path)
            .synced()
            .write_with(pack)
            .map_err(ImageError::writing(archive))
    }

    /// Deletes the directory.
    pub(super) fn remove(self) -> Result<(), ImageError> {
        drop(self.scratch);
        fs::remove_dir_all(&self.path).map_err(ImageError::writing(&self.path))
    }

    /// Writes a file atomically.
    fn write(&self, name: &str, content: &mut dyn Read) -> Result<(), ImageError> {
        let temp_path =
            self.scratch.path().join(self.next_temp_id.fetch_add(1, Ordering::Relaxed).to_string());
        let path = self.path.join(name);
        let copy = |file: &mut File| io::copy(content, file).map(drop);
        AtomicFile::new(&path, temp_path)
            .synced()
            .write_with(copy)
            .map_err(ImageError::writing(&path))
    }
}

/// Whether two entries of an index have the same name, or are equal.
fn is_same_entry(a: &Value, b: &Value) -> bool {
    let name = |entry: &Value| {
        [FULL_NAME_ANNOTATION, REF_NAME_ANNOTATION]
            .iter()
            .find_map(|key| Some(entry["annotations"][key].as_str()?.to_owned()))
    };
    a == b || name(a).is_some_and(|name_a| name(b) == Some(name_a))
}
