//! Serializes a catalog (a Ginkgo suite's specs and their execution groups), and validates stored catalogs before use.

use serde::Deserialize;
use thiserror::Error;

use super::{Catalog, FORMAT, GroupIndex, Placement, SerialIndex};

/// Why a stored catalog cannot be used.
#[derive(Debug, Error)]
pub enum ReadError {
    /// The file is incomplete, damaged, or not a catalog.
    #[error("expected a stored catalog")]
    Json(#[from] serde_json::Error),
    /// Written by another version of multibeam.
    #[error("expected a catalog of format {FORMAT}, got {found}")]
    Format {
        /// Format of the file.
        found: u32,
    },
    /// The catalog's specs and groups contradict each other.
    #[error("expected every spec of the catalog to be in its group, and nothing else there")]
    Torn,
}

impl Catalog {
    /// Serializes the catalog for storage.
    pub fn to_json(&self) -> Vec<u8> {
        serde_json::to_vec(self).expect("a catalog has string keys only")
    }

    /// Reads a stored catalog.
    ///
    /// # Errors
    /// [`ReadError`] for anything that this version did not write.
    pub fn from_json(bytes: &[u8]) -> Result<Self, ReadError> {
        #[derive(Deserialize)]
        struct Format {
            format: u32,
        }
        let Format { format: stored_format } = serde_json::from_slice(bytes)?;
        if stored_format != FORMAT {
            return Err(ReadError::Format { found: stored_format });
        }
        let catalog: Self = serde_json::from_slice(bytes)?;
        if catalog.is_consistent() { Ok(catalog) } else { Err(ReadError::Torn) }
    }

    /// Whether each spec is in its group exactly once, and no group has anything else. Catalogs come from
    /// other hosts, and an index without a spec or group would cause a panic later.
    fn is_consistent(&self) -> bool {
        let to_u32 = |index| u32::try_from(index).unwrap_or(u32::MAX);
        let parallel = self.groups.iter().enumerate();
        let parallel = parallel.flat_map(|(index, specs)| {
            let placement = Placement::Parallel(GroupIndex(to_u32(index)));
            specs.iter().map(move |spec| (*spec, placement))
        });
        let serial = self.serial_groups.iter().enumerate();
        let serial = serial.flat_map(|(index, specs)| {
            let placement = Placement::Serial(SerialIndex(to_u32(index)));
            specs.iter().map(move |spec| (*spec, placement))
        });
        let mut placed = vec![false; self.specs.len()];
        for (spec, placement) in parallel.chain(serial) {
            let index = spec.0 as usize;
            if self.specs.get(index).is_none_or(|spec| spec.placement != placement)
                || std::mem::replace(&mut placed[index], true)
            {
                return false;
            }
        }
        placed.into_iter().all(|placed| placed)
    }
}
