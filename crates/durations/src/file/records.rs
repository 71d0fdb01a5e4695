//! A lenient CSV reader for files that were edited by hand or in a spreadsheet. It accepts UTF-8 and UTF-16, commas,
//! semicolons, and tabs as delimiters, any line endings, a title above the header, and empty rows.

use std::io::{Chain, Cursor, Read};

use csv::StringRecord;
use encoding_rs_io::DecodeReaderBytes;

/// The supported field delimiters.
const DELIMITERS: [u8; 3] = *b",;\t";

/// How many rows are searched for the header.
const HEADER_SEARCH_ROWS: usize = 10;

/// How many bytes are searched for the header.
const HEADER_SEARCH_BYTES: u64 = 16 << 10;

type Input<R> = Chain<Cursor<Vec<u8>>, DecodeReaderBytes<R, Vec<u8>>>;

/// Reads the records after a header.
pub(super) struct Records<R: Read> {
    csv: csv::Reader<Input<R>>,
    /// The header; in a table without one, the first row that is not empty.
    pub(super) header: StringRecord,
    /// Whether numbers have a decimal comma.
    pub(super) decimal_comma: bool,
    /// Added to the CSV reader's line numbers. They are one too low in CRLF files, because the reader consumes each LF
    /// only with the next record.
    line_offset: u64,
    record: StringRecord,
}

impl<R: Read> Records<R> {
    /// Looks for a row that `is_header` accepts.
    pub(super) fn new(
        input: R,
        is_header: impl Fn(&StringRecord) -> bool,
    ) -> Result<Self, csv::Error> {
        let mut input = DecodeReaderBytes::new(input);
        let start = multibeam_files::read_head(&mut input, HEADER_SEARCH_BYTES)?;
        let lines = || start.split(|byte| *byte == b'\n').take(HEADER_SEARCH_ROWS);
        let has_header = |delimiter: &u8| {
            lines().any(|line| is_header(&fields(&String::from_utf8_lossy(line), *delimiter)))
        };
        let delimiter = DELIMITERS.into_iter().find(has_header).unwrap_or(DELIMITERS[0]);
        let line_offset = u64::from(lines().next().is_some_and(|line| line.ends_with(b"\r")));
        let mut csv = csv::ReaderBuilder::new()
            .delimiter(delimiter)
            .has_headers(false)
            .flexible(true)
            .from_reader(Cursor::new(start).chain(input));

        let mut header = StringRecord::new();
        let mut record = StringRecord::new();
        for _ in 0..HEADER_SEARCH_ROWS {
            if !csv.read_record(&mut record)? {
                break;
            }
            if is_header(&record) {
                header.clone_from(&record);
                break;
            }
            if header.iter().all(str::is_empty) {
                header.clone_from(&record);
            }
        }
        Ok(Self { csv, header, decimal_comma: delimiter != b',', line_offset, record })
    }

    /// The next record that is not empty, and its line.
    pub(super) fn next(&mut self) -> Option<(u64, Result<&StringRecord, csv::Error>)> {
        loop {
            let line_offset = self.line_offset;
            let line = |at: Option<&csv::Position>| at.map_or(0, |at| at.line() + line_offset);
            match self.csv.read_record(&mut self.record) {
                Ok(false) => return None,
                Ok(true) if self.record.iter().all(|field| field.trim().is_empty()) => {}
                Ok(true) => return Some((line(self.record.position()), Ok(&self.record))),
                Err(error) => return Some((line(error.position()), Err(error))),
            }
        }
    }
}

/// How many fields a record has, without the empty ones at its end.
pub(super) fn filled_field_count(record: &StringRecord) -> usize {
    let filled = record.iter().enumerate().filter(|(_, field)| !field.trim().is_empty());
    filled.last().map_or(0, |(last, _)| last + 1)
}

/// Splits a candidate header line into fields.
fn fields(line: &str, delimiter: u8) -> StringRecord {
    let line = line.trim_start_matches('\u{feff}').trim_end();
    line.split(char::from(delimiter)).map(|field| field.trim_matches('"')).collect()
}
