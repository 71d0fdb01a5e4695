//! The product that is certified: from a product file, or from questions at the terminal.

use std::fs::File;
use std::io::{self, ErrorKind, IsTerminal as _};
use std::path::Path;

use multibeam_bundle::{Parsed, ProductFile, ask, parse};
use multibeam_runfile::Diagnostics;
use multibeam_runfile::bounds::MAX_FILE_BYTES;
use multibeam_runner::Error;
use multibeam_runner::files::{read_start, write_new};
use multibeam_runner::run_file::findings::usable;

use crate::notices::notices;
use crate::terminal::say;

/// The file that is looked for when none is named.
const DEFAULT: &str = "product.yaml";

/// Reads the product file. If there is none, asks for its content on the terminal.
///
/// # Errors
/// When it cannot be read or has mistakes, or a question is not answered.
pub(crate) fn product(named: Option<&Path>) -> Result<ProductFile, Error> {
    let path = named.unwrap_or(Path::new(DEFAULT));
    let can_ask = io::stdin().is_terminal() && io::stderr().is_terminal();
    match File::open(path).and_then(|file| read_start(file, MAX_FILE_BYTES)) {
        Ok(bytes) => content(parse(&path.display().to_string(), &bytes)),
        Err(error) if error.kind() == ErrorKind::NotFound && named.is_none() && can_ask => {
            asked(path)
        }
        Err(error) => {
            let what = format!("cannot read the product file {}", path.display());
            let hint = format!("`multibeam init --example product > {DEFAULT}` writes one");
            Err(Error::input(what).caused_by(error).hint(hint))
        }
    }
}

/// What a product file says. Its warnings are printed.
///
/// # Errors
/// When it has mistakes.
pub(crate) fn content(parsed: Result<Parsed, Diagnostics>) -> Result<ProductFile, Error> {
    let (found, file) = match parsed {
        Ok(parsed) => (parsed.warnings, Some(parsed.file)),
        Err(mistakes) => (mistakes, None),
    };
    usable(file, found, &notices())
}

/// Asks at the terminal, and saves the answers as a product file for the next time.
fn asked(path: &Path) -> Result<ProductFile, Error> {
    let answers = ask::ask(&mut io::stdin().lock(), &mut io::stderr())
        .map_err(|error| Error::environment("cannot ask about the product").caused_by(error))?;
    let Some(file) = answers else {
        // The cursor is still in the line of the last question.
        say("");
        return Err(
            Error::input("expected an answer to every question").hint("or use --product FILE")
        );
    };
    let kept = write_new(path, ask::file_text(&file).as_bytes());
    let path = path.display();
    match kept {
        Ok(()) => say(format_args!("\nThe answers were saved in {path}.\n")),
        Err(error) => say(format_args!("\nnote: cannot save the answers in {path}: {error}\n")),
    }
    Ok(file)
}
