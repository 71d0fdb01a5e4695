//! Reads images from a directory or archive, in OCI layout or `docker save` format.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::io;
use std::path::Path;

use bytes::Bytes;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::error::ImageError;
use crate::files::{FileSlice, FileTree, open_archive};
use crate::limits::{
    MAX_ARCHIVE_BYTES, MAX_IMAGES, MAX_JSON_BYTES, MAX_LAYERS, MAX_TOTAL_JSON_BYTES,
};
use crate::manifest::{Descriptor, Digest, Manifest, ManifestContent, OCI_IMAGE};
use crate::names;
use crate::release::{choose_tag, release_from_tag};
use crate::unpack::{UnpackBudget, limit_exceeded};

/// The file that lists the images of an OCI layout.
pub(crate) const INDEX_FILE: &str = "index.json";

/// The file that lists the images of `docker save`.
pub(crate) const DOCKER_MANIFEST_FILE: &str = "manifest.json";

/// The annotation in which some tools write an image's full reference.
pub(crate) const FULL_NAME_ANNOTATION: &str = "io.containerd.image.name";
/// The standard annotation for an image's name. It often holds only a tag.
pub(crate) const REF_NAME_ANNOTATION: &str = "org.opencontainers.image.ref.name";

/// The registry to assume for a conformance image that has only a tag, or no name.
const PLACEHOLDER_REGISTRY: &str = "localhost";

/// The maximum number of alternatives to suggest for a missing image.
const MAX_SUGGESTIONS: usize = 3;

/// The images in a directory or an archive.
#[derive(Debug)]
pub(crate) struct ImageLayout {
    /// The layout's path, for messages.
    name: String,
    files: FileTree,
    images: Vec<LayoutImage>,
    /// The paths of blobs in a `docker save` archive, which differ from those of an OCI layout.
    docker_blob_paths: BTreeMap<Digest, String>,
    /// Manifests generated for a `docker save` archive, which has none.
    generated_manifests: BTreeMap<Digest, Bytes>,
}

/// An image in a layout.
#[derive(Clone, Debug)]
pub(crate) struct LayoutImage {
    pub(crate) names: Vec<String>,
    pub(crate) digest: Digest,
}

impl LayoutImage {
    /// The image's names that include a registry or path. If there are none, names such as `v1.36.2` are expanded into
    /// conformance image names under [`PLACEHOLDER_REGISTRY`].
    pub(crate) fn full_names(&self) -> Vec<String> {
        let is_full = |name: &&String| name.contains('/') && names::parse_image(name).is_ok();
        let full: Vec<_> = self.names.iter().filter(is_full).cloned().collect();
        if !full.is_empty() {
            return full;
        }
        let tags = self.names.iter().filter_map(|name| possible_suite_tag(name));
        tags.map(|tag| names::conformance_image_name(PLACEHOLDER_REGISTRY, tag)).collect()
    }
}

/// The tag of a name that may refer to a conformance image, such as `conformance-acme:v1.36.2` or `v1.36.2`. More
/// lenient than [`names::conformance_image_tag`], because the user chose this layout as the suite's source.
fn possible_suite_tag(name: &str) -> Option<&str> {
    let last = name.rsplit('/').next()?;
    let (repository, tag) = last.split_once(':').unwrap_or(("conformance", last));
    (repository.starts_with("conformance") && release_from_tag(tag).is_some()).then_some(tag)
}

impl ImageLayout {
    /// Opens a directory or an archive. A compressed archive is unpacked to `scratch` first.
    pub(crate) fn open(path: &Path, scratch: &Path) -> Result<Self, ImageError> {
        let files = if path.is_dir() {
            FileTree::Directory(path.to_owned())
        } else {
            open_archive(path, scratch).map_err(ImageError::reading(path))?
        };
        let mut layout = Self {
            name: path.display().to_string(),
            files,
            images: Vec::new(),
            docker_blob_paths: BTreeMap::new(),
            generated_manifests: BTreeMap::new(),
        };
        // Recent versions of `docker save` write both files. The OCI index has more information.
        if let Ok(index) = layout.files.open(INDEX_FILE) {
            layout.read_index(&index)?;
        } else if let Ok(list) = layout.files.open(DOCKER_MANIFEST_FILE) {
            layout.read_docker(&list)?;
        } else {
            let why = "expected an OCI layout, an archive of `docker save`, or the binary e2e.test";
            return Err(ImageError::malformed(&layout.name, why));
        }
        Ok(layout)
    }

    pub(crate) fn images(&self) -> &[LayoutImage] {
        &self.images
    }

    /// The images that may be conformance images, by their tags.
    pub(crate) fn suite_tags(&self) -> impl Iterator<Item = (&str, &LayoutImage)> {
        self.images.iter().flat_map(|image| {
            image.names.iter().filter_map(move |name| Some((possible_suite_tag(name)?, image)))
        })
    }

    /// Returns the full name and digest of the conformance image with `requested_tag`. If the layout has only one
    /// image, that image is the fallback, unless its name specifies a different release.
    pub(crate) fn find_conformance_image(
        &self,
        requested_tag: &str,
    ) -> Result<(String, &Digest), ImageError> {
        let has_release =
            |name: &String| name.rsplit([':', '/']).next().and_then(release_from_tag).is_some();
        let (tag, image) =
            match (choose_tag(requested_tag, self.suite_tags()), self.images.as_slice()) {
                (Some(chosen), _) => chosen,
                (None, [only]) if !only.names.iter().any(has_release) => (requested_tag, only),
                (None, _) => return Err(self.missing_suite_error(requested_tag)),
            };
        let full_name = image
            .full_names()
            .into_iter()
            .find(|name| names::conformance_image_tag(name) == Some(tag));
        Ok((
            full_name.unwrap_or_else(|| names::conformance_image_name(PLACEHOLDER_REGISTRY, tag)),
            &image.digest,
        ))
    }

    fn missing_suite_error(&self, tag: &str) -> ImageError {
        let mut names: Vec<_> =
            self.images.iter().filter_map(|image| image.names.first()).collect();
        if names.iter().any(|name| possible_suite_tag(name).is_some()) {
            names.retain(|name| possible_suite_tag(name).is_some());
        }
        let names: Vec<_> = names.into_iter().cloned().collect();
        let hint = match names.as_slice() {
            [] => "its images have no names".to_owned(),
            names if names.len() > MAX_SUGGESTIONS => {
                format!("it has {} other images", self.images.len())
            }
            names => format!("it has {}", names.join(", ")),
        };
        ImageError::Missing {
            image: format!("conformance:{tag} in {}", self.name),
            others: Some(hint),
        }
    }

    /// The entries of `index.json`, and all blobs. The old format of `docker save` has neither.
    pub(crate) fn index_entries_and_blobs(&self) -> Result<(Vec<Value>, Vec<Digest>), ImageError> {
        #[derive(Deserialize)]
        struct Index {
            manifests: Vec<Value>,
        }
        let (Ok(index), FileTree::Archive { members, .. }) =
            (self.files.open(INDEX_FILE), &self.files)
        else {
            return Err(ImageError::malformed(&self.name, "expected an OCI archive"));
        };
        let blobs = members.keys().filter_map(|name| name.strip_prefix("blobs/sha256/"));
        let blobs = blobs.filter_map(|hex| Digest::try_from(format!("sha256:{hex}")).ok());
        Ok((self.parse_json::<Index>(&index)?.manifests, blobs.collect()))
    }

    /// Reads a manifest.
    pub(crate) fn manifest(&self, digest: &Digest) -> Result<Manifest, ImageError> {
        if let Some(bytes) = self.generated_manifests.get(digest) {
            return Manifest::parse(&self.name, bytes.clone());
        }
        let bytes = self.blob(digest, MAX_JSON_BYTES)?.read_to_vec();
        let bytes = bytes.map_err(|error| ImageError::malformed(&self.name, error))?;
        Manifest::parse(&self.name, bytes.into())
    }

    pub(crate) fn has_blob(&self, digest: &Digest) -> bool {
        self.files.open(&self.path_of_blob(digest)).is_ok()
    }

    /// Opens a blob of at most `max_bytes`, and verifies its digest.
    pub(crate) fn blob(&self, digest: &Digest, max_bytes: u64) -> Result<FileSlice, ImageError> {
        let path = self.path_of_blob(digest);
        let failed = |error| ImageError::malformed(&self.name, format!("{path}: {error}"));
        let slice =
            self.files.open(&path).and_then(|slice| slice.check_size(max_bytes)).map_err(failed)?;
        let actual = slice.digest().map_err(failed)?;
        if actual != *digest {
            return Err(ImageError::Digest {
                what: format!("{path} in {}", self.name),
                expected: digest.to_string(),
                found: actual.to_string(),
            });
        }
        // The check above proves nothing for a compressed `docker save` layer: the archive has no digest for it, so
        // `digest` was computed from this very file. Decompress the layer to detect damage.
        if self.docker_blob_paths.contains_key(digest)
            && slice.compression().map_err(failed)?.is_some()
        {
            UnpackBudget::new(MAX_ARCHIVE_BYTES)
                .unpack(slice.reader(), |content, _| io::copy(content, &mut io::sink()))
                .map_err(failed)?;
        }
        Ok(slice)
    }

    fn path_of_blob(&self, digest: &Digest) -> String {
        self.docker_blob_paths.get(digest).cloned().unwrap_or_else(|| blob_path(digest))
    }

    fn limit_error(&self, expected: impl std::fmt::Display) -> ImageError {
        ImageError::malformed(&self.name, limit_exceeded(expected))
    }

    fn parse_json<T: for<'a> Deserialize<'a>>(&self, file: &FileSlice) -> Result<T, ImageError> {
        let bytes = file.read_to_vec().map_err(|error| ImageError::malformed(&self.name, error))?;
        serde_json::from_slice(&bytes).map_err(|error| ImageError::malformed(&self.name, error))
    }

    fn read_index(&mut self, index: &FileSlice) -> Result<(), ImageError> {
        let bytes =
            index.read_to_vec().map_err(|error| ImageError::malformed(&self.name, error))?;
        let index = Manifest::parse(&self.name, bytes.into())?;
        let ManifestContent::Index(images) = index.content else {
            return Err(ImageError::malformed(&self.name, "index.json lists no images"));
        };
        let mut positions = BTreeMap::new();
        for Descriptor { digest, annotations, .. } in images {
            let names = [FULL_NAME_ANNOTATION, REF_NAME_ANNOTATION]
                .into_iter()
                .filter_map(|key| annotations.get(key));
            let names: Vec<String> = names.cloned().collect();
            // An image with two tags is listed twice.
            let position = *positions.entry(digest.clone()).or_insert(self.images.len());
            match self.images.get_mut(position) {
                Some(existing) => existing.names.extend(names),
                None => self.images.push(LayoutImage { names, digest }),
            }
        }
        Ok(())
    }

    /// Generates manifests for the images in a `docker save` archive.
    fn read_docker(&mut self, list: &FileSlice) -> Result<(), ImageError> {
        #[derive(Deserialize)]
        #[serde(rename_all = "PascalCase")]
        struct DockerSaveEntry {
            config: String,
            repo_tags: Option<Vec<String>>,
            layers: Vec<String>,
        }
        #[derive(Deserialize)]
        struct Config {
            rootfs: Rootfs,
        }
        #[derive(Deserialize)]
        struct Rootfs {
            diff_ids: Vec<Digest>,
        }
        let entries: Vec<DockerSaveEntry> = self.parse_json(list)?;
        let names = entries.iter().map(|saved| saved.repo_tags.as_ref().map_or(1, Vec::len).max(1));
        if names.sum::<usize>() > MAX_IMAGES {
            return Err(self.limit_error(format_args!("at most {MAX_IMAGES} images")));
        }
        // Images share layers, so cache the digests in order to hash each layer only once.
        let mut digests = BTreeMap::new();
        let mut config_bytes = 0;
        for saved in entries {
            let failed = |error| ImageError::malformed(&self.name, error);
            let config = self.files.open(&saved.config).map_err(failed)?;
            let Config { rootfs } = self.parse_json(&config)?;
            let config_digest = config.digest().map_err(failed)?;
            config_bytes += config.len();
            if config_bytes > MAX_TOTAL_JSON_BYTES {
                let limit_mib = MAX_TOTAL_JSON_BYTES >> 20;
                return Err(
                    self.limit_error(format_args!("at most {limit_mib} MiB of configurations"))
                );
            }
            if saved.layers.len() > MAX_LAYERS {
                return Err(self.limit_error(format_args!("at most {MAX_LAYERS} layers")));
            }
            if rootfs.diff_ids.len() != saved.layers.len() {
                return Err(ImageError::malformed(&self.name, "its image lacks layers"));
            }
            let mut layers = Vec::new();
            for (path, diff_id) in saved.layers.into_iter().zip(rootfs.diff_ids) {
                let failed = |error| ImageError::malformed(&self.name, format!("{path}: {error}"));
                let layer = self.files.open(&path).map_err(failed)?;
                let (kind, digest) = match layer.compression().map_err(failed)? {
                    None => ("", diff_id),
                    Some(kind) => match digests.entry(layer.identity().map_err(failed)?) {
                        Entry::Occupied(cached) => {
                            (kind.media_type_suffix(), Digest::clone(cached.get()))
                        }
                        Entry::Vacant(new) => (
                            kind.media_type_suffix(),
                            new.insert(layer.digest().map_err(failed)?).clone(),
                        ),
                    },
                };
                layers.push(json!({
                    "mediaType": format!("application/vnd.oci.image.layer.v1.tar{kind}"),
                    "digest": digest,
                    "size": layer.len(),
                }));
                self.docker_blob_paths.insert(digest, path);
            }
            let manifest = json!({
                "schemaVersion": 2,
                "mediaType": OCI_IMAGE,
                "config": {
                    "mediaType": "application/vnd.oci.image.config.v1+json",
                    "digest": config_digest,
                    "size": config.len(),
                },
                "layers": layers,
            });
            self.docker_blob_paths.insert(config_digest, saved.config);
            let bytes = Bytes::from(manifest.to_string());
            let digest = Digest::from_content(&bytes);
            self.generated_manifests.insert(digest.clone(), bytes);
            self.images.push(LayoutImage { names: saved.repo_tags.unwrap_or_default(), digest });
        }
        Ok(())
    }
}

/// Where an OCI layout has a blob.
pub(crate) fn blob_path(digest: &Digest) -> String {
    format!("blobs/sha256/{}", digest.hex())
}
