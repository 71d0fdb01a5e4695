//! Decides which platforms an image has in a mirror: those that are copied, and those that it had before.

use std::collections::BTreeSet;
use std::path::Path;

use oci_spec::distribution::Reference;
use serde_json::{Value, json};

use super::target::MirrorWriter;
use crate::error::ImageError;
use crate::manifest::{
    DOCKER_IMAGE, DOCKER_INDEX, Descriptor, Manifest, ManifestContent, OCI_INDEX, Platform,
    platform_error,
};
use crate::names::conformance_image_tag;

/// The annotation that links an attestation to its image.
const SUBJECT_ANNOTATION: &str = "vnd.docker.reference.digest";

/// Removes the entries for other platforms from an index, and leaves the rest unchanged. A conformance image keeps
/// this host's platform too, or the mirror could not provide the suite here.
pub(super) fn filter_platforms(
    image: &str,
    root_manifest: Manifest,
    requested: &[Platform],
) -> Result<Manifest, ImageError> {
    let ManifestContent::Index(entries) = &root_manifest.content else { return Ok(root_manifest) };
    if requested.is_empty() {
        return Ok(root_manifest);
    }
    let host = conformance_image_tag(image).map(|_| Platform::host());
    let fits = |entry: &&Descriptor| {
        let platform = entry.platform.as_ref();
        platform.is_some_and(|available| {
            requested.iter().chain(&host).any(|requested| available.is_compatible_with(requested))
        })
    };
    let chosen: Vec<&str> =
        entries.iter().filter(fits).map(|entry| entry.digest.as_str()).collect();
    let is_missing = |requested: &&Platform| {
        !entries.iter().any(|entry| {
            entry.platform.as_ref().is_some_and(|available| available.is_compatible_with(requested))
        })
    };
    if let Some(missing) = requested.iter().find(is_missing) {
        let available = entries
            .iter()
            .filter_map(|entry| entry.platform.as_ref())
            .filter(|available| available.is_known());
        let available: Vec<String> = available.map(ToString::to_string).collect();
        return Err(platform_error(image, missing, &available));
    }
    let mut index: Value = serde_json::from_slice(&root_manifest.bytes)
        .map_err(|error| ImageError::malformed(image, error))?;
    if let Some(images) = index["manifests"].as_array_mut() {
        images.retain(|entry| {
            let digests = [&entry["digest"], &entry["annotations"][SUBJECT_ANNOTATION]];
            digests.into_iter().filter_map(Value::as_str).any(|digest| chosen.contains(&digest))
        });
    }
    Manifest::parse(image, index.to_string().into())
}

/// Returns the manifest for the image's tag: `copied`, plus the platforms that only the mirror has. `whole` is the image
/// at its source. If the result has the same entries as that or as the mirror's, it keeps their digest.
pub(super) async fn keep_other_platforms(
    image: &Reference,
    copied: Manifest,
    whole: &Manifest,
    target: &mut MirrorWriter,
    scratch: &Path,
) -> Result<Manifest, ImageError> {
    let present = target.tagged_manifest(image).await?;
    let Some(present) = present.filter(|present| present.digest != copied.digest) else {
        return Ok(copied);
    };
    let mut entries = index_entries(image, &copied, target, scratch).await?;
    let earlier = index_entries(image, &present, target, scratch).await?;
    let platforms: Vec<_> = entries.iter().filter_map(platform_of).collect();
    let is_kept =
        |entry: &&Value| platform_of(entry).is_some_and(|platform| !platforms.contains(&platform));
    let kept = digests(earlier.iter().filter(is_kept));
    if kept.is_empty() || platforms.is_empty() {
        return Ok(copied);
    }
    let is_attestation = |entry: &Value| {
        entry["annotations"][SUBJECT_ANNOTATION]
            .as_str()
            .is_some_and(|subject| kept.contains(subject))
    };
    entries.extend(earlier.iter().filter(|entry| is_kept(entry) || is_attestation(entry)).cloned());
    let has_same_entries = |manifest: &&Manifest| match &manifest.content {
        ManifestContent::Index(other) => {
            other.iter().map(|entry| entry.digest.as_str()).collect::<BTreeSet<_>>()
                == digests(&entries)
        }
        ManifestContent::Image { .. } => false,
    };
    if let Some(same) = [whole, &present].into_iter().find(has_same_entries) {
        return Ok(same.clone());
    }
    if matches!(copied.content, ManifestContent::Image { .. }) {
        target.put_manifest(image, &copied, false).await?;
    }
    let is_docker = entries.iter().all(|entry| entry["mediaType"] == DOCKER_IMAGE);
    let media_type = if is_docker { DOCKER_INDEX } else { OCI_INDEX };
    let index = json!({"schemaVersion": 2, "mediaType": media_type, "manifests": entries});
    Manifest::parse(&image.whole(), index.to_string().into())
}

/// The entries of an index, or the entry that a single image in the mirror would have in one.
async fn index_entries(
    image: &Reference,
    manifest: &Manifest,
    target: &MirrorWriter,
    scratch: &Path,
) -> Result<Vec<Value>, ImageError> {
    let ManifestContent::Image { config, .. } = &manifest.content else {
        let mut index: Value = serde_json::from_slice(&manifest.bytes).unwrap_or_default();
        let entries = index["manifests"].as_array_mut().map(std::mem::take);
        return Ok(entries.unwrap_or_default());
    };
    let config = target.read_config(image, config, scratch).await?;
    let mut config: Value = serde_json::from_slice(&config).unwrap_or_default();
    if let Some(fields) = config.as_object_mut() {
        fields.retain(|key, _| {
            ["os", "architecture", "variant", "os.version"].contains(&key.as_str())
        });
    }
    let Manifest { media_type, digest, bytes, .. } = manifest;
    Ok(vec![
        json!({"mediaType": media_type, "digest": digest, "size": bytes.len(), "platform": config}),
    ])
}

/// The platform of an entry that is an image, and its version of Windows.
fn platform_of(entry: &Value) -> Option<(Platform, Value)> {
    let platform =
        serde_json::from_value(entry["platform"].clone()).ok().filter(Platform::is_known)?;
    Some((platform, entry["platform"]["os.version"].clone()))
}

fn digests<'a>(entries: impl IntoIterator<Item = &'a Value>) -> BTreeSet<&'a str> {
    entries.into_iter().filter_map(|entry| entry["digest"].as_str()).collect()
}
