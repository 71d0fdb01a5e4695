//! Reads OpenAPI descriptions.

use std::path::Path;

use multibeam_coverage::operations::OpenApiDescription;
use multibeam_support::error::{Error, ErrorKind, OrFailWithSource as _};
use multibeam_support::files;

/// Kubernetes' own description is 5 MB, and thousands of custom resources make it ten times as large.
pub const MAX_DESCRIPTION_BYTES: usize = 128 << 20;

/// Reads an OpenAPI description from a file.
///
/// # Errors
/// When the file cannot be read or parsed.
pub fn read(file: &Path) -> Result<OpenApiDescription, Error> {
    let bytes = files::read_limited(file, MAX_DESCRIPTION_BYTES)
        .map_err(|error| files::read_error(ErrorKind::Input, file, error))?;
    let parsed = OpenApiDescription::parse(&bytes).or_fail(ErrorKind::Input);
    parsed.map_err(|error| error.with_context(format!("in {}", file.display())))
}
