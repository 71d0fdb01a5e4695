//! `multibeam bundle`

use std::io::{self, Write as _};

use multibeam_certification::bundle::{Made, Settings, bundle};
use multibeam_conformance::report::{self, Format};
use multibeam_conformance::{Checked, Verdict};
use serde::Serialize;

use crate::args::{BundleArgs, ColorChoice};
use crate::error::{CliError, Exit};
use crate::notices::notices;
use crate::product::product;
use crate::terminal::{note, print, write_json};
use crate::view::verdict::{exit_of, paint};

/// Makes a submission from each target, and prints where they are.
pub(super) fn run(args: &BundleArgs, color: ColorChoice) -> Result<Exit, CliError> {
    let settings = Settings {
        runs: args.runs.clone(),
        results: args.results.clone(),
        target: args.target.clone(),
        to: args.to.clone(),
        archive: args.archive,
        force: args.force,
        strict: args.strict,
        online: args.online,
        latest: args.latest,
        suite: args.suite.clone(),
        required: args.required.clone(),
    };
    let made = bundle(&settings, || product(args.product.as_deref()), &notices())?;
    let (written, refused): (Vec<&Made>, Vec<&Made>) =
        made.iter().partition(|made| made.directory.is_some());
    let checked: Vec<Checked> = made.iter().map(|made| made.checked.clone()).collect();
    print(|out| {
        if args.json {
            let document = Document {
                checked: report::document(&checked),
                written: places(&written),
                refused: places(&refused),
            };
            write_json(out, &document)
        } else {
            report::write(out, Format::Text(paint(color)), &checked)?;
            writeln!(out)?;
            made.iter().try_for_each(|made| line(out, made))
        }
    })?;
    if !refused.is_empty() {
        note(
            "refused submissions were not written (hint: --force writes them anyway, but the CNCF's bot will refuse them too)",
        );
    }
    let worst = refused.iter().map(|made| made.checked.verdict).max();
    Ok(worst.map_or(Exit::SUCCESS, exit_of))
}

/// What was made, as one JSON object.
#[derive(Serialize)]
struct Document<'a, T> {
    #[serde(flatten)]
    checked: T,
    /// Submissions that were written.
    written: Vec<&'a str>,
    /// Submissions that were not written because they are not verified.
    refused: Vec<&'a str>,
}

fn places<'a>(made: &[&'a Made]) -> Vec<&'a str> {
    made.iter().map(|made| made.checked.place.as_str()).collect()
}

/// A line about one submission.
fn line(out: &mut impl io::Write, made: &Made) -> io::Result<()> {
    let place = &made.checked.place;
    match (&made.directory, made.checked.verdict) {
        (Some(_), Verdict::Verified) => writeln!(out, "wrote {place}"),
        (Some(_), verdict) => writeln!(out, "wrote {place}, forced: {verdict}"),
        (None, verdict) => writeln!(out, "refused {place}: {verdict}"),
    }
}
