//! Taking programs out of an image.

use std::fs::{self, File};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use serde::Deserialize;

use crate::cache::E2E_TEST;
use crate::cache::KUBECTL;
use crate::error::ImageError;
use crate::files::Piece;
use crate::layers::{self, Found, Layer, Stopped};
use crate::limits::{JSON, LOOKUPS, SUITE_LAYERS};
use crate::manifest::{Content, Descriptor, Manifest, Platform, other_platform};
use crate::store::Image;
use crate::unpack::Budget;

/// The folder of the image that has them.
const WITHIN: &str = "usr/local/bin";

/// What takes time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Progress {
    /// The image is looked up.
    Looking,
    /// Its layers are downloaded. Not all of them may be needed.
    Downloading {
        /// Bytes that have arrived.
        done: u64,
        /// Bytes of all layers.
        total: u64,
    },
    /// The programs are taken out of the layers.
    Unpacking,
}

/// Takes the programs out of an image, and writes them to a new folder.
pub(crate) async fn take(
    image: &Image<'_>,
    name: &str,
    manifest: &Manifest,
    scratch: &Path,
    to: &Path,
    progress: &(impl Fn(Progress) + Send + Sync),
) -> Result<(), ImageError> {
    let Content::Image { config, layers } = &manifest.content else {
        return Err(ImageError::malformed(name, "expected an image"));
    };
    check_platform(image, name, config, scratch).await?;
    let wanted = [E2E_TEST, KUBECTL].map(|program| (program, format!("{WITHIN}/{program}")));
    let total = layers.iter().map(|layer| layer.size).sum();
    let (mut before, mut read, mut pieces) = (0, Vec::new(), Vec::new());
    let (mut budget, mut lookups) = (Budget::new(SUITE_LAYERS), LOOKUPS);
    let mut find = |read: &[Layer], path: &str| {
        let found = layers::find(read, read.len() == layers.len(), path, &mut lookups);
        let why = "it has too many symlinks in the paths of its binaries";
        if lookups > 0 { Ok(found) } else { Err(ImageError::malformed(name, why)) }
    };
    // The programs are in the highest layers, and what those have hides the rest.
    for layer in layers.iter().rev() {
        if before + layer.size > SUITE_LAYERS {
            let why =
                format!("expected its binaries in at most {} GiB of layers", SUITE_LAYERS >> 30);
            return Err(ImageError::malformed(name, why));
        }
        let on_bytes = |done| progress(Progress::Downloading { done: before + done, total });
        let piece = image.blob(layer, scratch, &on_bytes).await?;
        before += layer.size;
        let archive = piece.clone();
        let listed;
        (listed, budget) =
            blocking(move || (Layer::read(archive.reader(), &mut budget), budget)).await;
        read.push(listed.map_err(|error| ImageError::malformed(name, error))?);
        pieces.push(piece);
        let found = wanted.iter().map(|(_, path)| find(&read, path));
        if !found.collect::<Result<Vec<_>, _>>()?.contains(&Found::Deeper) {
            break;
        }
    }
    progress(Progress::Unpacking);
    fs::create_dir(to).map_err(ImageError::write(to))?;
    for (program, path) in wanted {
        match find(&read, &path)? {
            Found::At(layer, number) => {
                write(name, pieces[layer].clone(), number, to.join(program)).await?;
            }
            _ if program == E2E_TEST => return Err(ImageError::NoSuite(name.to_owned())),
            _ => {}
        }
    }
    Ok(())
}

/// The configuration of an image says what it is for, also if there is no list of platforms.
async fn check_platform(
    image: &Image<'_>,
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
    if config.size > JSON {
        let why = format!("expected a configuration of at most {JSON} bytes, got {}", config.size);
        return Err(ImageError::malformed(name, why));
    }
    let bytes = image.blob(config, scratch, &|_| ()).await?.bytes();
    let bytes = bytes.map_err(|error| ImageError::malformed(name, error))?;
    let found: Config =
        serde_json::from_slice(&bytes).map_err(|error| ImageError::malformed(name, error))?;
    let here = Platform::here();
    if found.architecture == here.architecture {
        return Ok(());
    }
    Err(other_platform(name, &here, &[format!("{}/{}", found.os, found.architecture)]))
}

/// Writes a file of a layer, so that it can be started.
async fn write(name: &str, layer: Piece, number: u64, to: PathBuf) -> Result<(), ImageError> {
    let path = to.clone();
    let copied = blocking(move || -> Result<(), Stopped> {
        let mut file = File::create_new(&path).map_err(Stopped::Writing)?;
        layers::copy(layer.reader(), number, &mut file)?;
        file.set_permissions(fs::Permissions::from_mode(0o755)).map_err(Stopped::Writing)
    });
    copied.await.map_err(|stopped| match stopped {
        Stopped::Reading(error) => ImageError::malformed(name, error),
        Stopped::Writing(error) => ImageError::write(&to)(error),
    })
}

/// Does slow work beside the tasks.
async fn blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    match tokio::task::spawn_blocking(work).await {
        Ok(result) => result,
        Err(error) => std::panic::resume_unwind(error.into_panic()),
    }
}
