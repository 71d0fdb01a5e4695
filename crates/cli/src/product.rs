//! Loads the description of the product to certify, from a product file or by prompting the user.

use std::fs::File;
use std::io::{self, ErrorKind, IsTerminal as _};
use std::path::Path;

use multibeam_runfile::Diagnostics;
use multibeam_runfile::bounds::MAX_FILE_BYTES;
use multibeam_runner::run_file::findings::require_valid;
use multibeam_submission::{ParsedProductFile, ProductFile, ask, parse};
use multibeam_support::error::Error;
use multibeam_support::files::{read_start, write_new};

use crate::notices::stderr_notices;
use crate::terminal::print_message;

const DEFAULT_PRODUCT_FILE: &str = "product.yaml";

/// Reads the product file. If there is none, asks for its content on the terminal.
///
/// # Errors
/// When the file is unreadable or invalid, or a question is not answered.
pub(crate) fn load_product(given_path: Option<&Path>) -> Result<ProductFile, Error> {
    let path = given_path.unwrap_or(Path::new(DEFAULT_PRODUCT_FILE));
    let can_ask = io::stdin().is_terminal() && io::stderr().is_terminal();
    match File::open(path).and_then(|file| read_start(file, MAX_FILE_BYTES)) {
        Ok(bytes) => require_valid_product(parse(&path.display().to_string(), &bytes)),
        Err(error) if error.kind() == ErrorKind::NotFound && given_path.is_none() && can_ask => {
            prompt_and_save(path)
        }
        Err(error) => {
            let message = format!("cannot read the product file {}", path.display());
            let hint =
                format!("`multibeam init --example product > {DEFAULT_PRODUCT_FILE}` writes one");
            Err(Error::input(message).caused_by(error).hint(hint))
        }
    }
}

/// Returns a parsed product file, and prints its warnings.
///
/// # Errors
/// When the file is invalid.
pub(crate) fn require_valid_product(
    parsed: Result<ParsedProductFile, Diagnostics>,
) -> Result<ProductFile, Error> {
    let (diagnostics, file) = match parsed {
        Ok(parsed) => (parsed.warnings, Some(parsed.file)),
        Err(errors) => (errors, None),
    };
    require_valid(file, diagnostics, &stderr_notices())
}

/// Asks at the terminal, and saves the answers as a product file for the next time.
fn prompt_and_save(path: &Path) -> Result<ProductFile, Error> {
    let answers = ask::prompt_for_product(&mut io::stdin().lock(), &mut io::stderr())
        .map_err(|error| Error::environment("cannot ask about the product").caused_by(error))?;
    let Some(file) = answers else {
        // The cursor is still in the line of the last question.
        print_message("");
        return Err(
            Error::input("expected an answer to every question").hint("or use --product FILE")
        );
    };
    let save_result = write_new(path, ask::file_text(&file).as_bytes());
    let path = path.display();
    match save_result {
        Ok(()) => print_message(format_args!("\nThe answers were saved in {path}.\n")),
        Err(error) => {
            print_message(format_args!("\nnote: cannot save the answers in {path}: {error}\n"))
        }
    }
    Ok(file)
}
