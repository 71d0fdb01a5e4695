//! Images in a folder or an archive: an OCI layout, or what `docker save` writes.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::io;
use std::path::Path;

use bytes::Bytes;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::error::ImageError;
use crate::files::{Files, Piece, open_archive};
use crate::limits::{ALL_JSON, ARCHIVE, IMAGES, JSON, LAYERS};
use crate::manifest::{Content, Descriptor, Digest, IMAGE, Manifest};
use crate::names;
use crate::release::{choose_tag, of_tag};
use crate::unpack::{Budget, too_much};

/// The file that lists the images of an OCI layout.
pub(crate) const INDEX_FILE: &str = "index.json";

/// The annotations with the name of an image: the whole one, which some programs write, and one that often is
/// only a tag.
pub(crate) const WHOLE_NAME: &str = "io.containerd.image.name";
pub(crate) const NAME: &str = "org.opencontainers.image.ref.name";

/// The registry in the name of a conformance image for which a layout has only a tag, or no name at all.
const UNNAMED: &str = "localhost";

/// How many images are named instead of one that is missing.
const NAMED: usize = 3;

/// Images in a folder or an archive.
#[derive(Debug)]
pub(crate) struct Layout {
    /// What messages call the layout.
    name: String,
    files: Files,
    images: Vec<Listed>,
    /// Blobs with other names than in an OCI layout.
    elsewhere: BTreeMap<Digest, String>,
    /// Manifests that an archive of `docker save` lacks.
    made: BTreeMap<Digest, Bytes>,
}

/// An image in a layout.
#[derive(Clone, Debug)]
pub(crate) struct Listed {
    pub(crate) names: Vec<String>,
    pub(crate) digest: Digest,
}

impl Listed {
    /// Its names that have a registry or a path. A conformance image gets one if it has none.
    pub(crate) fn whole_names(&self) -> Vec<String> {
        let is_whole = |name: &&String| name.contains('/') && names::image(name).is_ok();
        let whole = Vec::from_iter(self.names.iter().filter(is_whole).cloned());
        if !whole.is_empty() {
            return whole;
        }
        let tags = self.names.iter().filter_map(|name| possible_suite_tag(name));
        tags.map(|tag| names::suite_name(UNNAMED, tag)).collect()
    }
}

/// The tag in a name that may be that of a conformance image, such as `conformance-acme:v1.36.2` or `v1.36.2`. The
/// user has named this layout as the source of a suite, so more names count than in [`names::suite_tag`].
fn possible_suite_tag(name: &str) -> Option<&str> {
    let last = name.rsplit('/').next()?;
    let (repository, tag) = last.split_once(':').unwrap_or(("conformance", last));
    (repository.starts_with("conformance") && of_tag(tag).is_some()).then_some(tag)
}

impl Layout {
    /// Opens a folder or an archive. A compressed archive is unpacked to `scratch` first.
    pub(crate) fn open(path: &Path, scratch: &Path) -> Result<Self, ImageError> {
        let files = if path.is_dir() {
            Files::Folder(path.to_owned())
        } else {
            open_archive(path, scratch).map_err(ImageError::read(path))?
        };
        let mut layout = Self {
            name: path.display().to_string(),
            files,
            images: Vec::new(),
            elsewhere: BTreeMap::new(),
            made: BTreeMap::new(),
        };
        // `docker save` writes both files today. The first one says more.
        if let Ok(index) = layout.files.open(INDEX_FILE) {
            layout.read_index(&index)?;
        } else if let Ok(list) = layout.files.open("manifest.json") {
            layout.read_docker(&list)?;
        } else {
            let why = "expected an OCI layout, an archive of `docker save`, or the binary e2e.test";
            return Err(ImageError::malformed(&layout.name, why));
        }
        Ok(layout)
    }

    pub(crate) fn images(&self) -> &[Listed] {
        &self.images
    }

    /// The images that may be conformance images, by their tags.
    pub(crate) fn suite_tags(&self) -> impl Iterator<Item = (&str, &Listed)> {
        self.images.iter().flat_map(|image| {
            image.names.iter().filter_map(move |name| Some((possible_suite_tag(name)?, image)))
        })
    }

    /// The conformance image with a tag, and a whole name for it. A single image without a
    /// release in its name is taken for it.
    pub(crate) fn suite(&self, wanted: &str) -> Result<(String, &Digest), ImageError> {
        let has_release = |name: &String| name.rsplit([':', '/']).next().and_then(of_tag).is_some();
        let (tag, image) = match (choose_tag(wanted, self.suite_tags()), self.images.as_slice()) {
            (Some(found), _) => found,
            (None, [only]) if !only.names.iter().any(has_release) => (wanted, only),
            (None, _) => return Err(self.lacks(wanted)),
        };
        let own = image.whole_names().into_iter().find(|name| names::suite_tag(name) == Some(tag));
        Ok((own.unwrap_or_else(|| names::suite_name(UNNAMED, tag)), &image.digest))
    }

    fn lacks(&self, tag: &str) -> ImageError {
        let mut names = Vec::from_iter(self.images.iter().filter_map(|image| image.names.first()));
        if names.iter().any(|name| possible_suite_tag(name).is_some()) {
            names.retain(|name| possible_suite_tag(name).is_some());
        }
        let others = match Vec::from_iter(names.into_iter().cloned()).as_slice() {
            [] => " (hint: its images have no names)".to_owned(),
            names if names.len() > NAMED => {
                format!(" (hint: it has {} other images)", self.images.len())
            }
            names => format!(" (hint: it has {})", names.join(", ")),
        };
        ImageError::Missing { image: format!("conformance:{tag} in {}", self.name), others }
    }

    /// The entries of `index.json`, and all blobs. The old format of `docker save` has neither.
    pub(crate) fn contents(&self) -> Result<(Vec<Value>, Vec<Digest>), ImageError> {
        #[derive(Deserialize)]
        struct Index {
            manifests: Vec<Value>,
        }
        let (Ok(index), Files::Archive { members, .. }) =
            (self.files.open(INDEX_FILE), &self.files)
        else {
            return Err(ImageError::malformed(&self.name, "expected an OCI archive"));
        };
        let blobs = members.keys().filter_map(|name| name.strip_prefix("blobs/sha256/"));
        let blobs = blobs.filter_map(|hex| Digest::try_from(format!("sha256:{hex}")).ok());
        Ok((self.json::<Index>(&index)?.manifests, blobs.collect()))
    }

    /// Reads a manifest.
    pub(crate) fn manifest(&self, digest: &Digest) -> Result<Manifest, ImageError> {
        if let Some(bytes) = self.made.get(digest) {
            return Manifest::read(&self.name, bytes.clone());
        }
        let bytes = self.blob(digest, JSON)?.bytes();
        let bytes = bytes.map_err(|error| ImageError::malformed(&self.name, error))?;
        Manifest::read(&self.name, bytes.into())
    }

    pub(crate) fn has(&self, digest: &Digest) -> bool {
        self.files.open(&self.path(digest)).is_ok()
    }

    /// Opens a blob of at most this many bytes, and checks its content.
    pub(crate) fn blob(&self, digest: &Digest, most: u64) -> Result<Piece, ImageError> {
        let path = self.path(digest);
        let failed = |error| ImageError::malformed(&self.name, format!("{path}: {error}"));
        let piece = self.files.open(&path).and_then(|piece| piece.at_most(most)).map_err(failed)?;
        let found = piece.digest().map_err(failed)?;
        if found != *digest {
            return Err(ImageError::Digest {
                what: format!("{path} in {}", self.name),
                expected: digest.to_string(),
                found: found.to_string(),
            });
        }
        // `docker save` lists no digest of a compressed layer. Ours was made of the file as it is, and proves nothing.
        if self.elsewhere.contains_key(digest) && piece.compression().map_err(failed)?.is_some() {
            Budget::new(ARCHIVE)
                .unpack(piece.reader(), |content, _| io::copy(content, &mut io::sink()))
                .map_err(failed)?;
        }
        Ok(piece)
    }

    fn path(&self, digest: &Digest) -> String {
        self.elsewhere.get(digest).cloned().unwrap_or_else(|| blob_path(digest))
    }

    fn too_much(&self, expected: impl std::fmt::Display) -> ImageError {
        ImageError::malformed(&self.name, too_much(expected))
    }

    fn json<T: for<'a> Deserialize<'a>>(&self, file: &Piece) -> Result<T, ImageError> {
        let bytes = file.bytes().map_err(|error| ImageError::malformed(&self.name, error))?;
        serde_json::from_slice(&bytes).map_err(|error| ImageError::malformed(&self.name, error))
    }

    fn read_index(&mut self, index: &Piece) -> Result<(), ImageError> {
        let bytes = index.bytes().map_err(|error| ImageError::malformed(&self.name, error))?;
        let index = Manifest::read(&self.name, bytes.into())?;
        let Content::Index(images) = index.content else {
            return Err(ImageError::malformed(&self.name, "index.json lists no images"));
        };
        let mut places = BTreeMap::new();
        for Descriptor { digest, annotations, .. } in images {
            let names = [WHOLE_NAME, NAME].into_iter().filter_map(|key| annotations.get(key));
            let names: Vec<String> = names.cloned().collect();
            // An image with two tags is listed twice.
            let place = *places.entry(digest.clone()).or_insert(self.images.len());
            match self.images.get_mut(place) {
                Some(known) => known.names.extend(names),
                None => self.images.push(Listed { names, digest }),
            }
        }
        Ok(())
    }

    /// Makes manifests for the images of `docker save`.
    fn read_docker(&mut self, list: &Piece) -> Result<(), ImageError> {
        #[derive(Deserialize)]
        #[serde(rename_all = "PascalCase")]
        struct Saved {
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
        let all: Vec<Saved> = self.json(list)?;
        let names = all.iter().map(|saved| saved.repo_tags.as_ref().map_or(1, Vec::len).max(1));
        if names.sum::<usize>() > IMAGES {
            return Err(self.too_much(format_args!("at most {IMAGES} images")));
        }
        // Images share layers. Each is read once.
        let (mut digests, mut configs) = (BTreeMap::new(), 0);
        for saved in all {
            let failed = |error| ImageError::malformed(&self.name, error);
            let config = self.files.open(&saved.config).map_err(failed)?;
            let Config { rootfs } = self.json(&config)?;
            let config_digest = config.digest().map_err(failed)?;
            configs += config.len();
            if configs > ALL_JSON {
                let most = ALL_JSON >> 20;
                return Err(self.too_much(format_args!("at most {most} MiB of configurations")));
            }
            if saved.layers.len() > LAYERS {
                return Err(self.too_much(format_args!("at most {LAYERS} layers")));
            }
            if rootfs.diff_ids.len() != saved.layers.len() {
                return Err(ImageError::malformed(&self.name, "its image lacks layers"));
            }
            let mut layers = Vec::new();
            for (path, plain) in saved.layers.into_iter().zip(rootfs.diff_ids) {
                let failed = |error| ImageError::malformed(&self.name, format!("{path}: {error}"));
                let layer = self.files.open(&path).map_err(failed)?;
                let (kind, digest) = match layer.compression().map_err(failed)? {
                    None => ("", plain),
                    Some(kind) => match digests.entry(layer.identity().map_err(failed)?) {
                        Entry::Occupied(known) => (kind.suffix(), Digest::clone(known.get())),
                        Entry::Vacant(new) => {
                            (kind.suffix(), new.insert(layer.digest().map_err(failed)?).clone())
                        }
                    },
                };
                layers.push(json!({
                    "mediaType": format!("application/vnd.oci.image.layer.v1.tar{kind}"),
                    "digest": digest,
                    "size": layer.len(),
                }));
                self.elsewhere.insert(digest, path);
            }
            let manifest = json!({
                "schemaVersion": 2,
                "mediaType": IMAGE,
                "config": {
                    "mediaType": "application/vnd.oci.image.config.v1+json",
                    "digest": config_digest,
                    "size": config.len(),
                },
                "layers": layers,
            });
            self.elsewhere.insert(config_digest, saved.config);
            let bytes = Bytes::from(manifest.to_string());
            let digest = Digest::from_content(&bytes);
            self.made.insert(digest.clone(), bytes);
            self.images.push(Listed { names: saved.repo_tags.unwrap_or_default(), digest });
        }
        Ok(())
    }
}

/// Where an OCI layout has a blob.
pub(crate) fn blob_path(digest: &Digest) -> String {
    format!("blobs/sha256/{}", digest.hex())
}
