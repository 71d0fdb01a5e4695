//! Extracts `e2e.test` and `kubectl` from a container image.

use std::fs::{self, File};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use serde::Deserialize;

use crate::cache::E2E_TEST;
use crate::cache::KUBECTL;
use crate::error::ImageError;
use crate::files::FileSlice;
use crate::layers::{self, ExtractError, FileLookup, Layer};
use crate::limits::{MAX_JSON_BYTES, MAX_LOOKUP_BYTES, MAX_SUITE_LAYER_BYTES};
use crate::manifest::{Descriptor, Manifest, ManifestContent, Platform, platform_error};
use crate::store::ImageReader;
use crate::unpack::UnpackBudget;

/// The directory of the binaries in the image.
const BIN_DIR: &str = "usr/local/bin";

/// The current phase of fetching a suite.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SuiteFetchProgress {
    /// The image's manifest is being resolved.
    Looking,
    /// The layers are being downloaded. Not all of them may be needed.
    Downloading {
        /// Bytes that have arrived.
        done: u64,
        /// Bytes of all layers.
        total: u64,
    },
    /// The binaries are being extracted from the layers.
    Unpacking,
}

/// Extracts the binaries from an image into the new directory `output_dir`. Downloads only as many layers as it takes
/// to find them.
pub(crate) async fn extract_binaries(
    image: &ImageReader<'_>,
    name: &str,
    manifest: &Manifest,
    scratch: &Path,
    output_dir: &Path,
    progress: &(impl Fn(SuiteFetchProgress) + Send + Sync),
) -> Result<(), ImageError> {
    let ManifestContent::Image { config, layers } = &manifest.content else {
        return Err(ImageError::malformed(name, "expected an image"));
    };
    check_platform(image, name, config, scratch).await?;
    let binaries = [E2E_TEST, KUBECTL].map(|binary| (binary, format!("{BIN_DIR}/{binary}")));
    let total = layers.iter().map(|layer| layer.size).sum();
    let mut downloaded = 0;
    let mut listings = Vec::new();
    let mut blobs = Vec::new();
    let mut unpack_budget = UnpackBudget::new(MAX_SUITE_LAYER_BYTES);
    let mut lookup_budget = MAX_LOOKUP_BYTES;
    let mut find = |listings: &[Layer], path: &str| {
        let location =
            layers::find_file(listings, listings.len() == layers.len(), path, &mut lookup_budget);
        let why = "it has too many symlinks in the paths of its binaries";
        if lookup_budget > 0 { Ok(location) } else { Err(ImageError::malformed(name, why)) }
    };
    // Read from the top down: the binaries are in the top layers, which override the lower ones.
    for layer in layers.iter().rev() {
        if downloaded + layer.size > MAX_SUITE_LAYER_BYTES {
            let why = format!(
                "expected its binaries in at most {} GiB of layers",
                MAX_SUITE_LAYER_BYTES >> 30
            );
            return Err(ImageError::malformed(name, why));
        }
        let on_bytes =
            |done| progress(SuiteFetchProgress::Downloading { done: downloaded + done, total });
        let blob = image.open_blob(layer, scratch, &on_bytes).await?;
        downloaded += layer.size;
        let archive = blob.clone();
        let listing;
        (listing, unpack_budget) = run_blocking(move || {
            (Layer::read(archive.reader(), &mut unpack_budget), unpack_budget)
        })
        .await;
        listings.push(listing.map_err(|error| ImageError::malformed(name, error))?);
        blobs.push(blob);
        let location = binaries.iter().map(|(_, path)| find(&listings, path));
        if !location.collect::<Result<Vec<_>, _>>()?.contains(&FileLookup::NeedsNextLayer) {
            break;
        }
    }
    progress(SuiteFetchProgress::Unpacking);
    fs::create_dir(output_dir).map_err(ImageError::writing(output_dir))?;
    for (binary, path) in binaries {
        if let FileLookup::Found(layer, entry_index) = find(&listings, &path)? {
            extract_executable(name, blobs[layer].clone(), entry_index, output_dir.join(binary))
                .await?;
        } else if binary == E2E_TEST {
            return Err(ImageError::NoSuite(name.to_owned()));
        }
    }
    Ok(())
}

/// Checks that the image is for this host's architecture. Reads the image's config, because a single-platform image has
/// no index that names its platform.
async fn check_platform(
    image: &ImageReader<'_>,
    name: &str,
    config: &Descriptor,
    scratch: &Path,
) -> Result<(), ImageError> {
    #[derive(Deserialize)]
    struct Config {
        #[serde(default)]
        architecture: String,
        #[serde(default)]
        os: String,
    }
    if config.size > MAX_JSON_BYTES {
        let why = format!(
            "expected a configuration of at most {MAX_JSON_BYTES} bytes, got {}",
            config.size
        );
        return Err(ImageError::malformed(name, why));
    }
    let bytes = image.open_blob(config, scratch, &|_| ()).await?.read_to_vec();
    let bytes = bytes.map_err(|error| ImageError::malformed(name, error))?;
    let actual: Config =
        serde_json::from_slice(&bytes).map_err(|error| ImageError::malformed(name, error))?;
    let host = Platform::host();
    if actual.architecture == host.architecture {
        return Ok(());
    }
    Err(platform_error(name, &host, &[format!("{}/{}", actual.os, actual.architecture)]))
}

/// Extracts the tar entry at `entry_index` from a layer, as an executable file.
async fn extract_executable(
    name: &str,
    layer: FileSlice,
    entry_index: u64,
    destination: PathBuf,
) -> Result<(), ImageError> {
    let path = destination.clone();
    let copied = run_blocking(move || -> Result<(), ExtractError> {
        let mut file = File::create_new(&path).map_err(ExtractError::Writing)?;
        layers::extract_file(layer.reader(), entry_index, &mut file)?;
        file.set_permissions(fs::Permissions::from_mode(0o755)).map_err(ExtractError::Writing)
    });
    copied.await.map_err(|failure| match failure {
        ExtractError::Reading(error) => ImageError::malformed(name, error),
        ExtractError::Writing(error) => ImageError::writing(&destination)(error),
    })
}

/// Runs `work` on the blocking thread pool, and propagates its panics.
async fn run_blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    match tokio::task::spawn_blocking(work).await {
        Ok(result) => result,
        Err(error) => std::panic::resume_unwind(error.into_panic()),
    }
}
