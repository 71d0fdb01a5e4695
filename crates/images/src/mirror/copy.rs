//! Copies one image to a mirror, with all its manifests and blobs.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};

use futures_util::{TryStreamExt as _, stream};
use oci_spec::distribution::Reference;

use super::platforms::{filter_platforms, keep_other_platforms};
use super::target::MirrorWriter;
use crate::error::ImageError;
use crate::limits::{MAX_PLATFORMS, MAX_TOTAL_JSON_BYTES};
use crate::manifest::{Descriptor, Digest, Manifest, ManifestContent, Platform};
use crate::store::ImageReader;
use crate::unpack::limit_exceeded;

const MAX_CONCURRENT_BLOBS: usize = 4;

/// Copies an image, and returns how many bytes were sent. The tag is written last, so it never points to an incomplete
/// image.
pub(super) async fn copy_image(
    source: &ImageReader<'_>,
    image: &Reference,
    root_manifest: Manifest,
    platforms: &[Platform],
    target: &mut MirrorWriter,
    scratch: &Path,
    on_bytes: &(dyn Fn(u64, u64) + Send + Sync),
) -> Result<u64, ImageError> {
    target.connect(image).await?;
    let limit_error =
        |expected: String| ImageError::malformed(image.whole(), limit_exceeded(expected));
    if matches!(&root_manifest.content, ManifestContent::Index(images) if images.len() > MAX_PLATFORMS)
    {
        return Err(limit_error(format!("at most {MAX_PLATFORMS} platforms")));
    }
    let whole_image = root_manifest;
    let root_manifest = filter_platforms(&image.whole(), whole_image.clone(), platforms)?;
    let mut children: Vec<Manifest> = Vec::new();
    if let ManifestContent::Index(images) = &root_manifest.content {
        for entry in images {
            children.push(source.manifest(&entry.digest).await?);
            if children.iter().map(|child| child.bytes.len() as u64).sum::<u64>()
                > MAX_TOTAL_JSON_BYTES
            {
                return Err(limit_error(format!(
                    "at most {} MiB of manifests",
                    MAX_TOTAL_JSON_BYTES >> 20
                )));
            }
        }
    }
    let mut blobs: BTreeMap<&Digest, &Descriptor> = BTreeMap::new();
    for child in children.iter().chain([&root_manifest]) {
        if let ManifestContent::Image { config, layers } = &child.content {
            blobs.extend(layers.iter().chain([config]).map(|blob| (&blob.digest, blob)));
        }
    }
    let total = blobs.values().map(|blob| blob.size).sum();
    // A blob is transferred up to twice: downloaded from one registry, and uploaded to another.
    let transfers_per_blob =
        (u64::from(source.remote_reference().is_some()) + u64::from(target.is_remote())).max(1);
    let transferred = AtomicU64::new(0);
    let sent = AtomicU64::new(0);
    let add_progress = |bytes: u64| {
        let transferred = transferred.fetch_add(bytes, Ordering::Relaxed).wrapping_add(bytes);
        on_bytes(transferred / transfers_per_blob, total);
    };
    let add_progress = &add_progress;
    let sent = &sent;
    let writer = &*target;
    let copy_blob = |blob: &'_ Descriptor| {
        let blob = blob.clone();
        async move {
            // A foreign layer, such as a Windows base layer, may be missing from the source. The mirror works without
            // it, because nodes download it from the URL in the manifest.
            let is_skipped = blob.is_foreign() && !source.has_blob(&blob).await?;
            if is_skipped
                || writer.has_or_mount_blob(image, &blob, source.remote_reference()).await?
            {
                add_progress(blob.size * transfers_per_blob);
                return Ok(());
            }
            let content = source.open_blob(&blob, scratch, &as_deltas(add_progress)).await?;
            writer.put_blob(image, &blob, content, &as_deltas(add_progress)).await?;
            if source.remote_reference().is_none() && !writer.is_remote() {
                add_progress(blob.size);
            }
            // Delete the downloaded copy. A local blob has none, so ignore the error.
            let _ = fs::remove_file(scratch.join(blob.digest.hex()));
            sent.fetch_add(blob.size, Ordering::Relaxed);
            Ok::<(), ImageError>(())
        }
    };
    stream::iter(blobs.into_values().map(Ok))
        .try_for_each_concurrent(MAX_CONCURRENT_BLOBS, copy_blob)
        .await?;
    let sent = sent.load(Ordering::Relaxed);
    for child in &children {
        target.put_manifest(image, child, false).await?;
    }
    let root_manifest =
        keep_other_platforms(image, root_manifest, &whole_image, target, scratch).await?;
    target.put_manifest(image, &root_manifest, true).await?;
    Ok(sent)
}

/// Converts cumulative byte counts into deltas. If a transfer restarts, the count drops and the delta wraps around, so
/// `on_delta` must use wrapping addition.
fn as_deltas(on_delta: &(impl Fn(u64) + Sync)) -> impl Fn(u64) + Send + Sync {
    let last = AtomicU64::new(0);
    move |total| on_delta(total.wrapping_sub(last.swap(total, Ordering::Relaxed)))
}
