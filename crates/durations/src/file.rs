//! Reads and writes the timing history as CSV, with one line for each duration.
//!
//! ```csv
//! spec,seconds,labels,run,ended
//! "[sig-node] Probing should be restarted",41.207,"{""cni"":""cilium""}",20261129-0200-1f2e/v1.36,2026-11-29T02:31:07Z
//! ```
//!
//! Columns are found by their names, in any order and case, also in files that a spreadsheet has saved. Other columns
//! are ignored. Only `spec` and `seconds` are required, so that tables from elsewhere work as well. An invalid line is
//! a [`Problem`] and is skipped. Reading fails only if the header shows that the file is not a history.
//!
//! A spec or run name that a spreadsheet would execute as a formula is *marked*: it is prefixed with an apostrophe. The
//! file then has an extra column, `marked`, which lists the marked fields of each line. This tells the reader which
//! apostrophes to remove, and which are part of a name.

mod records;

use std::collections::BTreeMap;
use std::fmt;
use std::io::{self, BufWriter, Read, Write};

use csv::StringRecord;
use multibeam_model::Timestamp;
use multibeam_model::measurement::{Measurement, SpecTiming};
use multibeam_text::Hinted;
use multibeam_text::csv::{TEXT_MARK, line, needs_mark};

use crate::history::{History, Labels, MAX_SPEC_DURATION};
use records::{Records, filled_field_count};

/// How many problems are reported one by one.
const MAX_LISTED_PROBLEMS: usize = 20;

/// How many bytes of a file are read: far more than the largest history has.
const MAX_BYTES: u64 = 256 << 20;

const COLUMNS: [&str; 6] = ["spec", "seconds", "labels", "run", "ended", "marked"];

/// The labels that spreadsheets give to rows of totals.
const TOTAL_ROW_LABELS: [&str; 5] = ["total", "totals", "subtotal", "grand total", "sum"];

/// The defaults for lines without a run, an end time, or labels.
#[derive(Clone, Debug, Default)]
pub struct RowDefaults {
    /// The source, such as a run.
    pub source: String,
    /// When the source ended.
    pub at: Timestamp,
    /// The labels of the target.
    pub labels: Labels,
}

/// The content of a file.
#[derive(Clone, Debug, Default)]
pub struct ParsedHistory {
    /// One measurement for each source and set of labels.
    pub lessons: Vec<Measurement>,
    /// The invalid lines.
    pub problems: Problems,
}

/// The first few invalid lines, and their total number.
#[derive(Clone, Debug, Default)]
pub struct Problems {
    /// The problems that are reported individually.
    pub told: Vec<Problem>,
    /// How many problems there are, including those that are not listed.
    pub count: usize,
}

/// An invalid line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    /// The line, from 1; 0 when it is not known.
    pub line: u64,
    /// Why the line is invalid.
    pub what: RowError,
}

/// The reason why a line is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RowError {
    /// The row has no spec.
    #[error("expected the text of a spec, got nothing")]
    NoSpec,
    /// The row's duration is not valid.
    #[error("expected seconds from 0 to {most}, got {0:?}", most = MAX_SPEC_DURATION.as_secs())]
    Seconds(String),
    /// The row's labels are not valid.
    #[error(
        "expected labels as a JSON object of strings, such as {{\"cni\":\"cilium\"}}, got {0:?}"
    )]
    Labels(String),
    /// The row's time is not valid.
    #[error("expected a time such as 2026-11-29T02:31:07Z, got {0:?}")]
    Ended(String),
    /// The row has more or fewer fields than the header.
    #[error("expected {expected} fields, got {found}")]
    Fields {
        /// Columns of the header.
        expected: u64,
        /// Fields of the line.
        found: u64,
    },
    /// The row is not text.
    #[error("expected text in UTF-8")]
    Encoding,
}

/// A file is not a history.
#[derive(Debug, thiserror::Error, Hinted)]
pub enum FileError {
    /// The file has other columns.
    #[message(
        "expected a history: CSV with the columns spec and seconds in its first line, got {found}"
    )]
    #[hint("`multibeam durations export` writes one")]
    Columns {
        /// The file's first line, in short.
        found: String,
    },
    /// The file cannot be read.
    #[message("it cannot be read")]
    Io(#[from] io::Error),
}

impl Problems {
    /// Records an invalid line.
    pub fn push(&mut self, line: u64, reason: RowError) {
        self.count += 1;
        if self.told.len() < MAX_LISTED_PROBLEMS {
            self.told.push(Problem { line, what: reason });
        }
    }

    /// The number of problems that are not listed.
    pub fn unlisted_count(&self) -> usize {
        self.count - self.told.len()
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.line {
            0 => self.what.fmt(f),
            line => write!(f, "line {line}: {}", self.what),
        }
    }
}

impl RowError {
    /// The error for a field that is not a valid duration.
    pub fn seconds(field: &str) -> Self {
        Self::Seconds(excerpt(field))
    }
}

/// Converts the seconds in a file to milliseconds; `None` if no spec can take that long.
pub fn seconds_to_millis(seconds: f64) -> Option<u32> {
    // False for NaN.
    let is_valid = (0.0..=MAX_SPEC_DURATION.as_secs_f64()).contains(&seconds);
    // The range check above ensures that the cast does not overflow.
    is_valid.then(|| (seconds * 1000.0).round() as u32)
}

/// Reads a file.
///
/// # Errors
/// [`FileError`] if it is not a history or cannot be read.
pub fn read(input: impl Read, defaults: &RowDefaults) -> Result<ParsedHistory, FileError> {
    let is_header = |record: &StringRecord| Columns::from_header(record).is_ok();
    let mut records = Records::new(input.take(MAX_BYTES), is_header).map_err(not_a_history)?;
    let mut columns = Columns::from_header(&records.header)?;
    columns.decimal_comma = records.decimal_comma;
    let mut parsed = ParsedHistory::default();
    let mut measurements: BTreeMap<(String, Labels), Measurement> = BTreeMap::new();
    while let Some((line, record)) = records.next() {
        match record {
            Ok(record) if columns.is_total_row(record) => {}
            Ok(record) => match columns.parse_row(record, defaults) {
                Ok(row) => add_line(&mut measurements, row),
                Err(reason) => parsed.problems.push(line, reason),
            },
            Err(error) => parsed.problems.push(line, classify_error(error)?),
        }
    }
    parsed.lessons = measurements.into_values().collect();
    Ok(parsed)
}

/// Why a record cannot be read; an error if the file itself cannot be read.
fn classify_error(error: csv::Error) -> Result<RowError, FileError> {
    match error.kind() {
        csv::ErrorKind::Io(_) => Err(FileError::Io(error.into())),
        _ => Ok(RowError::Encoding),
    }
}

fn not_a_history(error: csv::Error) -> FileError {
    match error.kind() {
        csv::ErrorKind::Io(_) => FileError::Io(error.into()),
        _ => FileError::Columns { found: "something that is not text".to_owned() },
    }
}

/// The index of each column.
struct Columns {
    spec: usize,
    seconds: usize,
    labels: Option<usize>,
    run: Option<usize>,
    ended: Option<usize>,
    marked: Option<usize>,
    /// The number of fields in the header.
    width: usize,
    decimal_comma: bool,
}

struct Line {
    source: String,
    at: Timestamp,
    labels: Labels,
    timing: SpecTiming,
}

impl Columns {
    fn from_header(header: &StringRecord) -> Result<Self, FileError> {
        let [spec, seconds, labels, run, ended, marked] = COLUMNS
            .map(|name| header.iter().position(|column| column.trim().eq_ignore_ascii_case(name)));
        let (Some(spec), Some(seconds)) = (spec, seconds) else {
            let line = header.iter().collect::<Vec<_>>().join(",");
            let short: String = line.chars().take(60).collect();
            let description =
                if line.is_empty() { "an empty file".to_owned() } else { format!("{short:?}") };
            return Err(FileError::Columns { found: description });
        };
        let width = filled_field_count(header);
        Ok(Self { spec, seconds, labels, run, ended, marked, width, decimal_comma: false })
    }

    /// Whether the line is a total that a spreadsheet added. A line with a run is never one, even if its spec is called
    /// "total".
    fn is_total_row(&self, record: &StringRecord) -> bool {
        let spec = record.get(self.spec).unwrap_or_default().trim().trim_end_matches(':');
        let has_run = self.run.and_then(|at| record.get(at)).is_some_and(|run| !run.is_empty());
        !has_run && TOTAL_ROW_LABELS.iter().any(|sum| spec.eq_ignore_ascii_case(sum))
    }

    fn parse_row(&self, record: &StringRecord, defaults: &RowDefaults) -> Result<Line, RowError> {
        if filled_field_count(record) > self.width || record.len() < self.width {
            let expected = self.width as u64;
            let actual = record.len() as u64;
            return Err(RowError::Fields { expected, found: actual });
        }
        let field =
            |column: Option<usize>| column.and_then(|at| record.get(at)).unwrap_or_default();
        let unmarked_field = |column, title| {
            let is_marked = field(self.marked).split(' ').any(|marked| marked == title);
            let text = field(column);
            if is_marked { text.strip_prefix(TEXT_MARK).unwrap_or(text) } else { text }
        };
        let spec = unmarked_field(Some(self.spec), "spec");
        if spec.trim().is_empty() {
            return Err(RowError::NoSpec);
        }
        let seconds = field(Some(self.seconds)).trim();
        let actual = parse_number(seconds, self.decimal_comma).and_then(seconds_to_millis);
        let timing = actual.ok_or_else(|| RowError::seconds(seconds))?;
        let labels = match field(self.labels).trim() {
            "" => defaults.labels.clone(),
            json => serde_json::from_str(json).map_err(|_| RowError::Labels(excerpt(json)))?,
        };
        let at = match field(self.ended).trim() {
            "" => defaults.at,
            time => parse_timestamp(time).ok_or_else(|| RowError::Ended(excerpt(time)))?,
        };
        let source = match unmarked_field(self.run, "run") {
            "" => &defaults.source,
            run => run,
        };
        let timing = SpecTiming { spec: spec.to_owned(), millis: timing };
        Ok(Line { source: source.to_owned(), at, labels, timing })
    }
}

/// Reads a number. If it has both a comma and a point, the first one separates thousands.
fn parse_number(text: &str, decimal_comma: bool) -> Option<f64> {
    let plain = match (text.find(','), text.find('.')) {
        (Some(comma), Some(point)) if comma + 4 == point => text.replacen(',', "", 1),
        (Some(comma), Some(point)) if point + 4 == comma => {
            text.replacen('.', "", 1).replace(',', ".")
        }
        _ if decimal_comma => text.replace(',', "."),
        _ => text.to_owned(),
    };
    plain.parse().ok()
}

fn add_line(measurements: &mut BTreeMap<(String, Labels), Measurement>, line: Line) {
    let Line { source, at, labels, timing } = line;
    let key = (source.clone(), labels.clone());
    let new = || Measurement { source, at, labels, durations: Vec::new() };
    measurements.entry(key).or_insert_with(new).durations.push(timing);
}

fn parse_timestamp(text: &str) -> Option<Timestamp> {
    let time: jiff::Timestamp = text.parse().ok()?;
    i64::try_from(time.as_nanosecond()).ok().map(Timestamp)
}

/// The part of a field that a message shows.
fn excerpt(field: &str) -> String {
    field.chars().take(40).collect()
}

/// Writes a history, ordered by spec, with the newest durations first.
///
/// # Errors
/// If the output cannot be written.
pub fn write(out: impl Write, history: &History) -> io::Result<()> {
    let has_marks = history
        .rows()
        .any(|row| needs_mark(row.spec) || row.seen.iter().any(|sample| needs_mark(sample.source)));
    let width = COLUMNS.len() - usize::from(!has_marks);
    let mut out = BufWriter::new(out);
    out.write_all(line(&COLUMNS[..width]).as_bytes())?;
    for row in history.rows() {
        for sample in &row.seen {
            let seconds = sample.took.as_secs_f64().to_string();
            let labels = if sample.labels.is_empty() {
                String::new()
            } else {
                serde_json::to_string(sample.labels)?
            };
            let ended = jiff::Timestamp::from_nanosecond(sample.at.0.into()).unwrap_or_default();
            let ended = ended.to_string();
            let marked = match (needs_mark(row.spec), needs_mark(sample.source)) {
                (true, true) => "spec run",
                (true, false) => "spec",
                (false, true) => "run",
                (false, false) => "",
            };
            let record = [row.spec, &seconds, &labels, sample.source, &ended, marked];
            out.write_all(line(&record[..width]).as_bytes())?;
        }
    }
    out.flush()
}

#[cfg(test)]
mod tests;
