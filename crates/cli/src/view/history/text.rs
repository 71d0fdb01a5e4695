//! The text output of `multibeam durations list`.

use std::io::{self, Write};

use multibeam_durations::History;

use super::{DurationFilter, matching_entries};
use crate::terminal::{Line, Role, Style, count, precise_duration};

/// Writes a line for each spec and set of labels.
pub(crate) fn write(
    out: &mut impl Write,
    history: &History,
    filter: &DurationFilter,
    style: Style,
) -> io::Result<()> {
    let entries = matching_entries(history, filter);
    if entries.is_empty() {
        return if history.is_empty() {
            writeln!(
                out,
                "no durations yet: every run adds some, and so does `multibeam durations import`"
            )
        } else {
            writeln!(out, "no matching spec")
        };
    }
    let head = format!("{:>9} {:>8}  runs  spec", "expected", "± about");
    writeln!(out, "{}", Line::styled(Role::Dim, &head).paint(style))?;
    for entry in &entries {
        let numbers = format!(
            "{:>9} {:>8}  {:>4}  ",
            precise_duration(entry.estimate.typical),
            precise_duration(entry.estimate.spread),
            entry.durations.len()
        );
        let mut line = Line::styled(Role::Plain, &numbers);
        line.push(Role::Plain, entry.spec);
        let labels = entry.labels.iter().map(|(key, value)| format!("{key}={value}"));
        let labels: Vec<String> = labels.collect();
        if !labels.is_empty() {
            line.push(Role::Dim, &format!("  {}", labels.join(" ")));
        }
        writeln!(out, "{}", line.paint(style))?;
    }
    let total = format!(
        "{} from {} runs or files",
        count(history.tests().len(), "spec"),
        history.sources()
    );
    writeln!(out, "{}", Line::styled(Role::Dim, &total).paint(style))
}

#[cfg(test)]
mod tests {
    use multibeam_model::Timestamp;
    use multibeam_model::measurement::{Measurement, SpecTiming};

    use super::*;

    fn render(filter: &DurationFilter) -> String {
        let mut history = History::default();
        for (at, cni, millis) in [(1, "calico", 1200), (2, "cilium", 30_000), (3, "cilium", 31_000)]
        {
            history.add_measurement(&Measurement {
                source: at.to_string(),
                at: Timestamp(at),
                labels: [("cni".to_owned(), cni.to_owned())].into(),
                durations: vec![SpecTiming { spec: "[sig-a] x".to_owned(), millis }],
            });
        }
        let mut out = Vec::new();
        write(&mut out, &history, filter, Style::PLAIN).unwrap();
        String::from_utf8(out).unwrap()
    }

    #[test]
    fn each_set_of_labels_has_its_line_and_the_longest_is_first() {
        let all = render(&DurationFilter::default());
        let lines: Vec<&str> = all.lines().collect();
        assert_eq!(lines[1], "    30.5s     9.2s     2  [sig-a] x  cni=cilium");
        assert_eq!(lines[2], "     1.2s     0.4s     1  [sig-a] x  cni=calico");
        assert_eq!(lines[3], "1 spec from 3 runs or files");
        let labels = [("cni".to_owned(), "calico".to_owned())].into();
        let calico = render(&DurationFilter { labels, ..DurationFilter::default() });
        assert!(calico.contains("1.2s") && !calico.contains("30.5s"), "{calico}");
        let none = DurationFilter { spec: Some("zebra".to_owned()), ..DurationFilter::default() };
        assert_eq!(render(&none), "no matching spec\n");
    }
}
