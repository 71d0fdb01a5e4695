//! `multibeam compare`

use multibeam_compare::show::text::{Line as Pieces, Tone};
use multibeam_compare::{Comparison, compare, show};
use multibeam_runner::files::write_file;
use multibeam_runner::runs::read::read;

use crate::args::{ColorChoice, CompareArgs};
use crate::error::{CliError, Exit, OrFail as _};
use crate::notices::notices;
use crate::terminal::{Line, Role, Style, print_text, style};

/// Shows how the results of targets differ.
pub(super) fn run(args: &CompareArgs, color: ColorChoice) -> Result<Exit, CliError> {
    let named = args.runs.iter().map(|run| Some(run.as_str()));
    let newest = args.runs.is_empty().then_some(None);
    let earlier = args.earlier.iter().map(|run| Some(run.as_str()));
    let all = earlier.chain(named).chain(newest).map(|run| read(&args.results, run, &notices()));
    let all = multibeam_reader::comparable(all.collect::<Result<_, _>>()?);
    let (earlier, runs) = all.split_at(args.earlier.len());
    let by = (!args.by.is_empty()).then_some(args.by.as_slice());
    let found = compare(runs, earlier, by).or_fail(Exit::INPUT)?;
    if let Some(path) = &args.html {
        write_file(path, show::html::page(&found).as_bytes())?;
    }
    print_text(&match (args.json, args.markdown) {
        (true, _) => show::json(&found),
        (false, true) => show::markdown::write(&found),
        (false, false) => text(&found, style(color)),
    })?;
    Ok(Exit::SUCCESS)
}

fn text(found: &Comparison, style: Style) -> String {
    show::text::lines(found).iter().map(|pieces| painted(pieces).paint(style) + "\n").collect()
}

/// Converts a line of the comparison for the terminal. [`Line`] escapes each piece.
fn painted(pieces: &Pieces) -> Line {
    let mut line = Line::new();
    for (tone, text) in pieces {
        let role = match tone {
            Tone::Plain => Role::Plain,
            Tone::Dim => Role::Dim,
            Tone::Bold => Role::Bold,
            Tone::Bad => Role::Bad,
            Tone::Warn => Role::Warn,
            Tone::Accent => Role::Accent,
        };
        line.push(role, text);
    }
    line
}
