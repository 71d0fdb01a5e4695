//! Reads and removes flags in the arguments that a user gives a suite, as Go's flag package would read them.

use std::time::Duration;

use super::parse_flag;

/// The file with the complete JSON report in the report directory of Kubernetes' suite.
pub const COMPLETE_JSON: &str = "ginkgo/report.json";

/// The file with the complete JUnit report in the report directory of Kubernetes' suite.
pub const COMPLETE_JUNIT: &str = "ginkgo/report.xml";

/// The report file flags that `multibeam ginkgo` passes on to suite processes, except to processes that only list
/// specs.
pub const REPORT_FLAGS: [&str; 2] = ["ginkgo.json-report", "ginkgo.junit-report"];

/// Removes the flags with these names, and returns their values in order.
pub fn take_flag_values(args: &mut Vec<String>, names: &[&str]) -> Vec<String> {
    let mut values = Vec::new();
    let mut remaining_args = std::mem::take(args).into_iter();
    while let Some(arg) = remaining_args.next() {
        match parse_flag(&arg).filter(|(name, _)| names.contains(name)) {
            Some((_, Some(value))) => values.push(value.to_owned()),
            Some((_, None)) => values.push(remaining_args.next().unwrap_or_default()),
            None => args.push(arg),
        }
    }
    values
}

/// Removes the boolean flags with these names, and returns the last one's value. Flags with a non-boolean value stay.
pub fn take_switch(args: &mut Vec<String>, names: &[&str]) -> Option<bool> {
    let mut last_value = None;
    args.retain(|arg| {
        let matching_flag = parse_flag(arg).filter(|(name, _)| names.contains(name));
        let value = matching_flag.and_then(|(_, value)| value.map_or(Some(true), parse_go_bool));
        last_value = value.or(last_value);
        value.is_none()
    });
    last_value
}

/// The value of the last flag with this name.
pub fn last_flag_value(args: &[String], name: &str) -> Option<String> {
    take_flag_values(&mut args.to_vec(), &[name]).pop()
}

/// Calls `replace` with the name and value of each flag, and substitutes the value that it returns, if any.
pub fn replace_values(args: &mut [String], mut replace: impl FnMut(&str, &str) -> Option<String>) {
    let mut flag_awaiting_value = None;
    for arg in args {
        let replacement = match (parse_flag(arg), flag_awaiting_value.take()) {
            (Some((name, None)), _) => {
                flag_awaiting_value = Some(name.to_owned());
                None
            }
            (Some((name, Some(value))), _) => replace(name, value)
                .map(|replacement| format!("{}{replacement}", &arg[..arg.len() - value.len()])),
            (None, name) => name.and_then(|name| replace(&name, arg)),
        };
        if let Some(replacement) = replacement {
            *arg = replacement;
        }
    }
}

/// Whether Kubernetes' suite writes [`COMPLETE_JSON`] and [`COMPLETE_JUNIT`]. A single flag enables both.
pub fn wants_complete_reports(args: &[String]) -> bool {
    take_switch(&mut args.to_vec(), &["report-complete-ginkgo"]) == Some(true)
}

/// The name of the JUnit file in a report directory.
pub fn junit_name(prefix: &str) -> String {
    format!("junit_{prefix}01.xml")
}

/// Parses a boolean as Go does.
pub fn parse_go_bool(text: &str) -> Option<bool> {
    match text {
        "1" | "t" | "T" | "true" | "TRUE" | "True" => Some(true),
        "0" | "f" | "F" | "false" | "FALSE" | "False" => Some(false),
        _ => None,
    }
}

/// Parses a Go duration, such as `1h30m` or `1.5s`. It must not be negative.
pub fn parse_go_duration(text: &str) -> Option<Duration> {
    let is_number_char = |c: char| c.is_ascii_digit() || c == '.';
    let mut unparsed = text.strip_prefix('+').unwrap_or(text);
    let mut total = Duration::ZERO;
    if unparsed == "0" {
        return Some(total);
    }
    loop {
        let (number, after) = unparsed.split_at(unparsed.find(|c| !is_number_char(c))?);
        let (unit, after) = after.split_at(after.find(is_number_char).unwrap_or(after.len()));
        let unit = match unit {
            "ns" => 1e-9,
            "us" | "µs" => 1e-6,
            "ms" => 1e-3,
            "s" => 1.0,
            "m" => 60.0,
            "h" => 3600.0,
            _ => return None,
        };
        let part = Duration::try_from_secs_f64(number.parse::<f64>().ok()? * unit).ok()?;
        total = total.checked_add(part).filter(|total| i64::try_from(total.as_nanos()).is_ok())?;
        if after.is_empty() {
            return Some(total);
        }
        unparsed = after;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn split_args(line: &str) -> Vec<String> {
        line.split(' ').map(str::to_owned).collect()
    }

    #[test]
    fn flags_are_taken_in_every_spelling() {
        let mut args = split_args("-a=1 --keep x --a 2 -b= -ab=3 -s --s=false -s=maybe");
        assert_eq!(take_flag_values(&mut args, &["a", "b"]), ["1", "2", ""]);
        assert_eq!(take_switch(&mut args, &["s"]), Some(false));
        assert_eq!(args, split_args("--keep x -ab=3 -s=maybe"));
        replace_values(&mut args, |name, value| (name != "s").then(|| format!("{name}:{value}")));
        assert_eq!(args, split_args("--keep keep:x -ab=ab:3 -s=maybe"));
    }

    #[test]
    fn durations_are_parsed_as_in_go() {
        for (text, millis) in [("0", 0), ("1h30m", 5_400_000), ("1.5s", 1500), (".5m250ms", 30_250)]
        {
            assert_eq!(parse_go_duration(text), Some(Duration::from_millis(millis)), "{text}");
        }
        for text in ["", "5", "1d", "-1s", "s", "1h5", "1..s", "9999999999h"] {
            assert_eq!(parse_go_duration(text), None, "{text}");
        }
    }
}
