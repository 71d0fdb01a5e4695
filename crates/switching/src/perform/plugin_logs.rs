//! Prints the logs that a run saves of its plugins' pods, under Sonobuoy's headers.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::Write;
use std::mem::replace;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use multibeam_run_format::plugins::{LOGS, is_log_file};
use multibeam_support::error::{Error, ErrorKind};
use multibeam_support::files::{read_error, read_limited};

use super::child_process::{print_escaped, print_log};
use super::current_run::CurrentRun;

/// The size limit for a saved log.
const MAX_LOG_BYTES: usize = 64 << 20;

/// How much of the end of a log is remembered, to find that place again.
const REMEMBERED_BYTES: usize = 4 << 10;

/// Prints a header whenever the output changes to another container, and no line twice.
pub(super) struct PodLogPrinter<'a> {
    namespace: &'a str,
    last_header: String,
    printed: BTreeMap<PathBuf, PrintedEnd>,
}

impl<'a> PodLogPrinter<'a> {
    pub(super) fn new(namespace: &'a str) -> Self {
        Self { namespace, last_header: String::new(), printed: BTreeMap::new() }
    }

    /// Says whose output follows.
    pub(super) fn announce(
        &mut self,
        pod: &str,
        container: &str,
        out: &mut dyn Write,
    ) -> Result<(), Error> {
        let header =
            format!("namespace={:?} pod={pod:?} container={container:?}\n", self.namespace);
        if header != self.last_header {
            print_escaped(out, &header)?;
            self.last_header = header;
        }
        Ok(())
    }

    /// Prints what has been saved of the wanted plugins since the last call.
    pub(super) fn print_new_lines(
        &mut self,
        run: &CurrentRun,
        is_wanted: impl Fn(&str) -> bool,
        out: &mut dyn Write,
    ) -> Result<(), Error> {
        for (directory, plugin) in
            run.plugins().iter().filter(|(_, plugin)| is_wanted(&plugin.name))
        {
            for node in plugin.pods.iter().map(|pod| &pod.node) {
                let files = fs::read_dir(directory.join(LOGS).join(node)).into_iter().flatten();
                let files: BTreeSet<_> = files.flatten().map(|entry| entry.path()).collect();
                for file in files.iter().filter(|file| is_log_file(file)) {
                    let new = self.printed.entry(file.clone()).or_default().read_new(file)?;
                    if !new.is_empty() {
                        let container = file.file_stem().unwrap_or_default().to_string_lossy();
                        self.announce(&plugin.sonobuoy_pod_name(node), &container, out)?;
                        print_log(out, new.strip_suffix('\n').unwrap_or(&new))?;
                    }
                }
            }
        }
        Ok(())
    }
}

/// Where a log ended when it was last printed.
#[derive(Default)]
struct PrintedEnd {
    offset: usize,
    text: String,
    /// The size and time of the file.
    version: Option<(u64, SystemTime)>,
}

impl PrintedEnd {
    /// What the file has gained since the last call. An unchanged file is not read.
    fn read_new(&mut self, file: &Path) -> Result<String, Error> {
        let version = file.metadata().and_then(|file| Ok((file.len(), file.modified()?))).ok();
        if version.is_some() && replace(&mut self.version, version) == version {
            return Ok(String::new());
        }
        let log = read_limited(file, MAX_LOG_BYTES)
            .map_err(|error| read_error(ErrorKind::Environment, file, error))?;
        Ok(self.advance(&String::from_utf8_lossy(&log)).to_owned())
    }

    /// What follows this place in a later copy of the log. A copy has only the end of a long log, so the place may have
    /// moved toward its start. That of a new pod does not have it at all.
    fn advance<'a>(&mut self, log: &'a str) -> &'a str {
        let found = log[..log.floor_char_boundary(self.offset)].rfind(&self.text);
        let new = &log[found.map_or(0, |start| start + self.text.len())..];
        let end = &log[log.ceil_char_boundary(log.len().saturating_sub(REMEMBERED_BYTES))..];
        self.offset = log.len();
        self.text = end.to_owned();
        new
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_is_new_in_a_log_is_printed() {
        let lines =
            |range: std::ops::Range<u32>| String::from_iter(range.map(|n| format!("ä{n}\n")));
        let mut end = PrintedEnd::default();
        for (log, new) in [
            ("same\n".to_owned(), "same\n".to_owned()),
            ("same\nsame\n".to_owned(), "same\n".to_owned()),
            ("same\nsame\n".to_owned(), String::new()),
            // Another pod.
            (lines(0..5000), lines(0..5000)),
            // The start has been cut off.
            (lines(2000..6000), lines(5000..6000)),
            (lines(9000..9900), lines(9000..9900)),
        ] {
            assert_eq!(end.advance(&log), new);
        }
    }
}
