//! Builds tiny images for tests.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::fs;
use std::io::Write as _;
use std::path::Path;

use flate2::Compression;
use flate2::write::GzEncoder;
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

/// How a layer is compressed.
#[derive(Clone, Copy)]
pub(crate) enum LayerCompression {
    Plain,
    Gzip,
    Zstd,
}

/// An image with everything that it refers to.
pub(crate) struct Image {
    pub(crate) manifest: Vec<u8>,
    /// Other manifests and blobs, by digest.
    pub(crate) parts: BTreeMap<String, Vec<u8>>,
    /// The layers as `docker save` has them.
    plain: Vec<Vec<u8>>,
    config: Vec<u8>,
}

pub(crate) fn digest(bytes: &[u8]) -> String {
    Sha256::digest(bytes).iter().fold("sha256:".to_owned(), |mut text, byte| {
        write!(text, "{byte:02x}").unwrap();
        text
    })
}

/// An archive of files with their content; ` -> ` in a name makes a link.
pub(crate) fn archive(files: &[(&str, &[u8])]) -> Vec<u8> {
    let mut builder = tar::Builder::new(Vec::new());
    for (name, content) in files {
        let mut header = tar::Header::new_gnu();
        if let Some((name, target)) = name.split_once(" -> ") {
            header.set_entry_type(tar::EntryType::Symlink);
            header.set_size(0);
            builder.append_link(&mut header, name, target).unwrap();
        } else {
            header.set_size(content.len() as u64);
            header.set_mode(0o644);
            builder.append_data(&mut header, name, *content).unwrap();
        }
    }
    builder.into_inner().unwrap()
}

pub(crate) fn compress(compression: LayerCompression, bytes: &[u8]) -> Vec<u8> {
    match compression {
        LayerCompression::Plain => bytes.to_owned(),
        LayerCompression::Gzip => {
            let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
            encoder.write_all(bytes).unwrap();
            encoder.finish().unwrap()
        }
        LayerCompression::Zstd => zstd::encode_all(bytes, 1).unwrap(),
    }
}

/// The architecture of this machine, and another one.
pub(crate) fn architectures() -> (&'static str, &'static str) {
    if cfg!(target_arch = "aarch64") { ("arm64", "amd64") } else { ("amd64", "arm64") }
}

fn descriptor(kind: &str, bytes: &[u8]) -> Value {
    json!({"mediaType": kind, "digest": digest(bytes), "size": bytes.len()})
}

impl Image {
    /// An image for one platform. The lowest layer is the first.
    pub(crate) fn new(architecture: &str, layers: &[(LayerCompression, Vec<u8>)]) -> Self {
        let plain: Vec<Vec<u8>> = layers.iter().map(|(_, plain)| plain.clone()).collect();
        let ids: Vec<String> = plain.iter().map(|layer| digest(layer)).collect();
        let config = json!({
            "architecture": architecture,
            "os": "linux",
            "rootfs": {"type": "layers", "diff_ids": ids},
        });
        let config = config.to_string().into_bytes();
        let packed: Vec<Vec<u8>> =
            layers.iter().map(|(compression, plain)| compress(*compression, plain)).collect();
        let kind = "application/vnd.oci.image.layer.v1.tar";
        let manifest = json!({
            "schemaVersion": 2,
            "mediaType": "application/vnd.oci.image.manifest.v1+json",
            "config": descriptor("application/vnd.oci.image.config.v1+json", &config),
            "layers": packed.iter().map(|layer| descriptor(kind, layer)).collect::<Vec<_>>(),
        });
        let blobs = packed.into_iter().chain([config.clone()]);
        let parts = blobs.map(|blob| (digest(&blob), blob)).collect();
        Self { manifest: manifest.to_string().into_bytes(), parts, plain, config }
    }

    /// A fake conformance image for a platform: scripts that print their name and release, on top of an unneeded base
    /// layer.
    pub(crate) fn conformance(architecture: &str, release: &str) -> Self {
        let suite = format!("#!/bin/sh\necho e2e.test {release} {architecture}\n");
        let kubectl = format!("#!/bin/sh\necho kubectl {release}\n");
        let base = archive(&[("etc/os-release", b"base"), ("usr/local/bin/e2e.test", b"old")]);
        let layers = [
            (LayerCompression::Gzip, base),
            (LayerCompression::Gzip, archive(&[("usr/local/bin/e2e.test", suite.as_bytes())])),
            (LayerCompression::Zstd, archive(&[("opt/kubectl", kubectl.as_bytes())])),
            (LayerCompression::Plain, archive(&[("usr/local/bin/kubectl -> /opt/kubectl", b"")])),
        ];
        Self::new(architecture, &layers)
    }

    /// An image for several platforms.
    pub(crate) fn index(images: Vec<(&str, Self)>) -> Self {
        let mut parts = BTreeMap::new();
        let mut manifests = Vec::new();
        for (architecture, image) in images {
            let kind = "application/vnd.oci.image.manifest.v1+json";
            let mut entry = descriptor(kind, &image.manifest);
            entry["platform"] = json!({"os": "linux", "architecture": architecture});
            manifests.push(entry);
            parts.insert(digest(&image.manifest), image.manifest);
            parts.extend(image.parts);
        }
        let kind = "application/vnd.oci.image.index.v1+json";
        let index = json!({"schemaVersion": 2, "mediaType": kind, "manifests": manifests});
        let (plain, config) = (Vec::new(), Vec::new());
        Self { manifest: index.to_string().into_bytes(), parts, plain, config }
    }

    /// Writes an OCI layout that lists images by name.
    pub(crate) fn write_layout(images: &[(&str, &Self)], directory: &Path) {
        let blobs = directory.join("blobs/sha256");
        fs::create_dir_all(&blobs).unwrap();
        let mut manifests = Vec::new();
        for (name, image) in images {
            let top = (digest(&image.manifest), image.manifest.clone());
            for (digest, blob) in image.parts.clone().into_iter().chain([top]) {
                fs::write(blobs.join(&digest["sha256:".len()..]), blob).unwrap();
            }
            let mut entry = descriptor("application/vnd.oci.image.index.v1+json", &image.manifest);
            entry["annotations"] = json!({"org.opencontainers.image.ref.name": name});
            manifests.push(entry);
        }
        let index = json!({"schemaVersion": 2, "manifests": manifests});
        fs::write(directory.join("index.json"), index.to_string()).unwrap();
        fs::write(directory.join("oci-layout"), r#"{"imageLayoutVersion":"1.0.0"}"#).unwrap();
    }

    /// The archive that `docker save` writes for a single-platform image.
    pub(crate) fn docker_archive(&self, name: &str) -> Vec<u8> {
        let layers: Vec<String> =
            (0..self.plain.len()).map(|number| format!("{number}/layer.tar")).collect();
        let list = json!([{"Config": "config.json", "RepoTags": [name], "Layers": layers}]);
        let list = list.to_string();
        let mut files: Vec<(&str, &[u8])> =
            layers.iter().map(String::as_str).zip(self.plain.iter().map(Vec::as_slice)).collect();
        files.extend([("config.json", &*self.config), ("manifest.json", list.as_bytes())]);
        archive(&files)
    }
}
