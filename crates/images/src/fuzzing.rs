//! A fuzzing entry point for this crate's parsers. It calls each parser directly, because the normal code path would
//! reject fuzzed input at the digest check.

use std::io;
use std::path::Path;

use bytes::Bytes;

use crate::layers::{self, FileLookup, Layer};
use crate::layout::ImageLayout;
use crate::limits::{MAX_LOOKUP_BYTES, MAX_SUITE_LAYER_BYTES};
use crate::manifest::Manifest;
use crate::scratch::LockedTempDir;
use crate::unpack::UnpackBudget;

/// Parses `bytes` as a layer with a suite, as a manifest, and as an image archive, and returns which of these
/// succeeded. Temporary files go into `dir`.
///
/// # Panics
/// If `dir` is not writable.
pub fn read_as_anything(bytes: &[u8], dir: &Path) -> [bool; 3] {
    let layer =
        Layer::read(bytes, &mut UnpackBudget::new(MAX_SUITE_LAYER_BYTES)).is_ok_and(|layer| {
            let mut lookups = MAX_LOOKUP_BYTES;
            match layers::find_file(&[layer], true, "usr/local/bin/e2e.test", &mut lookups) {
                FileLookup::Found(_, number) => {
                    layers::extract_file(bytes, number, &mut io::sink()).is_ok()
                }
                _ => false,
            }
        });
    let manifest = Manifest::parse("input", Bytes::copy_from_slice(bytes)).is_ok();
    let scratch = LockedTempDir::new(dir).expect("a folder can be made");
    let path = scratch.path().join("input");
    std::fs::write(&path, bytes).expect("a file can be written");
    let archive = ImageLayout::open(&path, scratch.path()).is_ok_and(|layout| {
        layout.images().first().is_some_and(|image| layout.manifest(&image.digest).is_ok())
    });
    [layer, manifest, archive]
}
