//! Copying one image, with everything that it consists of.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};

use futures_util::{TryStreamExt as _, stream};
use oci_spec::distribution::Reference;
use serde_json::Value;

use super::target::Target;
use crate::error::ImageError;
use crate::limits::{ALL_JSON, PLATFORMS};
use crate::manifest::{Content, Descriptor, Digest, Manifest, Platform, other_platform};
use crate::store::Image;
use crate::unpack::too_much;

/// How many blobs of an image are copied at a time.
const AT_ONCE: usize = 4;

/// Says of an attestation which image it is about.
const ABOUT: &str = "vnd.docker.reference.digest";

/// Copies an image, and returns how many bytes were sent. Its name comes last, so that whoever finds it finds a
/// whole image.
pub(super) async fn copy(
    source: &Image<'_>,
    image: &Reference,
    top: Manifest,
    platforms: &[Platform],
    target: &mut Target,
    scratch: &Path,
    on_bytes: &(dyn Fn(u64, u64) + Send + Sync),
) -> Result<u64, ImageError> {
    target.enter(image).await?;
    let refused = |expected: String| ImageError::malformed(image.whole(), too_much(expected));
    if matches!(&top.content, Content::Index(images) if images.len() > PLATFORMS) {
        return Err(refused(format!("at most {PLATFORMS} platforms")));
    }
    let top = select(&image.whole(), top, platforms)?;
    let mut parts: Vec<Manifest> = Vec::new();
    if let Content::Index(images) = &top.content {
        for one in images {
            parts.push(source.manifest(&one.digest).await?);
            if parts.iter().map(|part| part.bytes.len() as u64).sum::<u64>() > ALL_JSON {
                return Err(refused(format!("at most {} MiB of manifests", ALL_JSON >> 20)));
            }
        }
    }
    let mut blobs: BTreeMap<&Digest, &Descriptor> = BTreeMap::new();
    for part in parts.iter().chain([&top]) {
        if let Content::Image { config, layers } = &part.content {
            blobs.extend(layers.iter().chain([config]).map(|blob| (&blob.digest, blob)));
        }
    }
    let total = blobs.values().map(|blob| blob.size).sum();
    // A blob travels once or twice: from a registry to here, and from here to a registry.
    let ways = (u64::from(source.remote().is_some()) + u64::from(target.is_remote())).max(1);
    let (moved, sent) = (AtomicU64::new(0), AtomicU64::new(0));
    let on = |bytes: u64| {
        let moved = moved.fetch_add(bytes, Ordering::Relaxed).wrapping_add(bytes);
        on_bytes(moved / ways, total);
    };
    let (on, sent, to) = (&on, &sent, &*target);
    let one = |blob: &'_ Descriptor| {
        let blob = blob.clone();
        async move {
            // The manifest tells nodes where to get a foreign layer, so the copy is whole without it.
            let is_left_out = blob.is_foreign() && !source.has(&blob).await?;
            if is_left_out || to.has(image, &blob, source.remote()).await? {
                on(blob.size * ways);
                return Ok(());
            }
            let piece = source.blob(&blob, scratch, &way(on)).await?;
            to.put(image, &blob, piece, &way(on)).await?;
            if source.remote().is_none() && !to.is_remote() {
                on(blob.size);
            }
            // Only a blob from a registry is there.
            let _ = fs::remove_file(scratch.join(blob.digest.hex()));
            sent.fetch_add(blob.size, Ordering::Relaxed);
            Ok::<(), ImageError>(())
        }
    };
    stream::iter(blobs.into_values().map(Ok)).try_for_each_concurrent(AT_ONCE, one).await?;
    let sent = sent.load(Ordering::Relaxed);
    for part in &parts {
        target.manifest(image, part, false).await?;
    }
    target.manifest(image, &top, true).await?;
    Ok(sent)
}

/// Turns how much of a blob has travelled into steps. After a broken connection, a step can lead back.
fn way(on: &(impl Fn(u64) + Sync)) -> impl Fn(u64) + Send + Sync {
    let last = AtomicU64::new(0);
    move |now| on(now.wrapping_sub(last.swap(now, Ordering::Relaxed)))
}

/// Leaves out what is for other platforms. The rest of the index stays as it is.
fn select(image: &str, top: Manifest, wanted: &[Platform]) -> Result<Manifest, ImageError> {
    let Content::Index(all) = &top.content else { return Ok(top) };
    if wanted.is_empty() {
        return Ok(top);
    }
    let fits = |one: &&Descriptor| {
        let platform = one.platform.as_ref();
        platform.is_some_and(|has| wanted.iter().any(|wanted| has.fits(wanted)))
    };
    let chosen: Vec<&str> = all.iter().filter(fits).map(|one| one.digest.as_str()).collect();
    let lacks = |wanted: &&Platform| {
        !all.iter().any(|one| one.platform.as_ref().is_some_and(|has| has.fits(wanted)))
    };
    if let Some(lacking) = wanted.iter().find(lacks) {
        let has = all.iter().filter_map(|one| one.platform.as_ref()).filter(|has| has.is_known());
        let has: Vec<String> = has.map(ToString::to_string).collect();
        return Err(other_platform(image, lacking, &has));
    }
    let mut index: Value =
        serde_json::from_slice(&top.bytes).map_err(|error| ImageError::malformed(image, error))?;
    if let Some(images) = index["manifests"].as_array_mut() {
        images.retain(|one| {
            let about = [&one["digest"], &one["annotations"][ABOUT]];
            about.into_iter().filter_map(Value::as_str).any(|digest| chosen.contains(&digest))
        });
    }
    Manifest::read(image, index.to_string().into())
}
