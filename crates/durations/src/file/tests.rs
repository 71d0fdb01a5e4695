use proptest::prelude::*;

use super::*;

fn row_defaults() -> RowDefaults {
    let labels = Labels::from([("cni".to_owned(), "calico".to_owned())]);
    RowDefaults { source: "here".to_owned(), at: Timestamp(5), labels }
}

fn durations_and_problems(text: &str) -> (Vec<(String, u32)>, Vec<String>) {
    let parsed = read(text.as_bytes(), &row_defaults()).unwrap();
    let durations = parsed.lessons.into_iter().flat_map(|measurement| measurement.durations);
    let durations = durations.map(|timing| (timing.spec, timing.millis)).collect();
    (durations, parsed.problems.told.iter().map(ToString::to_string).collect())
}

#[test]
fn two_columns_will_do_in_any_order() {
    let parsed = read("seconds,what,spec\n1.5,?,[sig-x] a\n".as_bytes(), &row_defaults()).unwrap();
    let timing = SpecTiming { spec: "[sig-x] a".to_owned(), millis: 1500 };
    let RowDefaults { source, at, labels } = row_defaults();
    assert_eq!(parsed.lessons, [Measurement { source, at, labels, durations: vec![timing] }]);
}

#[test]
fn invalid_lines_are_reported_by_number_and_skipped() {
    let text = "spec,seconds,labels,run,ended\n\
        a,1,,,\n\
        b,-1,,,\n\
        c,NaN,,,\n\
        d,1e9,,,\n\
        e,inf,,,\n\
        ,1,,,\n\
        f,1,cni=x,,\n\
        g,1,,,yesterday\n\
        h,1\n\
        i,0x10,,,\n\
        j,86400,,,\n";
    let (durations, problems) = durations_and_problems(text);
    assert_eq!(durations, [("a".to_owned(), 1000), ("j".to_owned(), 86_400_000)]);
    let lines: Vec<&str> =
        problems.iter().filter_map(|problem| problem.split(':').next()).collect();
    let expected = [3, 4, 5, 6, 7, 8, 9, 10, 11].map(|line| format!("line {line}"));
    assert_eq!(lines, expected);
    assert_eq!(problems[0], "line 3: expected seconds from 0 to 86400, got \"-1\"");
    assert!(problems[5].contains("{\"cni\":\"cilium\"}, got \"cni=x\""), "{}", problems[5]);
}

#[test]
fn many_problems_are_counted_and_few_are_shown() {
    let text = format!("spec,seconds\n{}", "a,-1\n".repeat(1000));
    let problems = read(text.as_bytes(), &row_defaults()).unwrap().problems;
    assert_eq!(
        (problems.told.len(), problems.count, problems.unlisted_count()),
        (MAX_LISTED_PROBLEMS, 1000, 980)
    );
}

#[test]
fn invalid_utf8_affects_only_its_line() {
    let text = b"spec,seconds\n\xff\xfe,1\nb,2\n";
    let parsed = read(text.as_slice(), &row_defaults()).unwrap();
    assert_eq!((parsed.problems.count, parsed.lessons[0].durations.len()), (1, 1));
}

#[test]
fn a_file_that_is_not_a_history_is_refused() {
    for (text, expected) in [
        ("", "an empty file"),
        ("format,specs\n2,\n", "\"format,specs\""),
        ("<?xml version=\"1.0\"?>\n", "<?xml"),
    ] {
        let error = read(text.as_bytes(), &row_defaults()).unwrap_err().to_string();
        assert!(error.contains("columns spec and seconds") && error.contains(expected), "{error}");
    }
}

/// A pipe whose reader has closed.
struct ClosedPipe;

impl io::Write for ClosedPipe {
    fn write(&mut self, _: &[u8]) -> io::Result<usize> {
        Err(io::ErrorKind::BrokenPipe.into())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[test]
fn a_closed_pipe_is_recognised() {
    let mut history = History::default();
    // Enough data to fill the buffer before the final flush.
    let timing =
        |number| SpecTiming { spec: format!("{number} {}", "long ".repeat(100)), millis: 1 };
    let durations = (0..100).map(timing).collect();
    history.add_measurement(&Measurement {
        source: "r".to_owned(),
        at: Timestamp(1),
        labels: Labels::default(),
        durations,
    });
    for history in [history, History::default()] {
        let error = write(ClosedPipe, &history).unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::BrokenPipe, "{error}");
    }
}

proptest! {
    #[test]
    fn what_is_written_is_read_again(
        measurements in prop::collection::vec(
            ("[a-z,\"\n =#]{1,8}", 0..i64::MAX, prop::option::of("[a-z\",]{1,5}"),
             prop::collection::vec(("[a-z\",\n\\[\\]-]{1,12}", 0..86_400_000_u32), 1..5)),
            0..6,
        ),
    ) {
        let mut history = History::default();
        for (source, at, cni, durations) in measurements {
            let labels = cni.map(|cni| ("cni".to_owned(), cni)).into_iter().collect();
            let took = |(spec, millis)| SpecTiming { spec, millis };
            let durations = durations.into_iter().map(took).collect();
            history.add_measurement(&Measurement { source, at: Timestamp(at), labels, durations });
        }
        let mut text = Vec::new();
        write(&mut text, &history).unwrap();
        let learned = read(text.as_slice(), &RowDefaults::default()).unwrap();
        prop_assert_eq!(learned.problems.count, 0);
        let mut again = History::default();
        for measurement in &learned.lessons {
            again.add_measurement(measurement);
        }
        let mut text_again = Vec::new();
        write(&mut text_again, &again).unwrap();
        prop_assert_eq!(String::from_utf8(text).unwrap(), String::from_utf8(text_again).unwrap());
    }

    #[test]
    fn no_bytes_make_it_panic(bytes in prop::collection::vec(any::<u8>(), 0..200)) {
        let _ = read(bytes.as_slice(), &RowDefaults::default());
        let with_header = [b"spec,seconds,labels,run,ended\n".as_slice(), &bytes].concat();
        prop_assert!(read(with_header.as_slice(), &RowDefaults::default()).is_ok());
    }
}

#[test]
fn tables_are_read_as_spreadsheets_save_them() {
    let clean = "spec,serial,seconds\n[sig-a] b,0,0.25\n\"[sig-c] d, e\",0,6.5\n";
    let expected = durations_and_problems(clean);
    assert_eq!(expected.0.len(), 2);
    let utf16 = |text: &str, unit: fn(u16) -> [u8; 2]| -> Vec<u8> {
        "\u{feff}".encode_utf16().chain(text.encode_utf16()).flat_map(unit).collect()
    };
    let semicolons = "spec;serial;seconds\n[sig-a] b;0;0,25\n[sig-c] d, e;0;6,5\n";
    let cases: [(&str, Vec<u8>); 10] = [
        ("sum", format!("{clean}Total,0,6.75\n").into()),
        ("mark", format!("\u{feff}{clean}").into()),
        ("little", utf16(clean, u16::to_le_bytes)),
        ("big", utf16(clean, u16::to_be_bytes)),
        ("windows", clean.replace('\n', "\r\n").into()),
        ("capitals", clean.replace("spec,serial,seconds", "Spec, SERIAL,Seconds").into()),
        ("semicolons", semicolons.into()),
        ("tabs", semicolons.replace(';', "\t").into()),
        ("title", format!("Durations of last week,,\n,,\n{clean}").into()),
        ("empty rows", clean.replace('\n', ",,\n,,,,\n").into()),
    ];
    for (name, bytes) in cases {
        let parsed = read(bytes.as_slice(), &row_defaults()).unwrap();
        let durations = parsed.lessons.into_iter().flat_map(|measurement| measurement.durations);
        let durations: Vec<_> = durations.map(|timing| (timing.spec, timing.millis)).collect();
        assert_eq!((&durations, parsed.problems.count), (&expected.0, 0), "{name}");
    }
}

#[test]
fn line_numbers_are_the_same_with_lf_and_crlf() {
    for end in ["\n", "\r\n"] {
        let (_, problems) =
            durations_and_problems(&["spec,seconds", "a,1", "b,x", "c,y", ""].join(end));
        let lines: Vec<&str> =
            problems.iter().filter_map(|problem| problem.split(':').next()).collect();
        assert_eq!(lines, ["line 3", "line 4"], "{end:?}");
    }
}

#[test]
fn thousands_may_be_separated_where_that_is_not_ambiguous() {
    assert_eq!(parse_number("1,206.92", false), Some(1206.92));
    assert_eq!(parse_number("1.206,92", true), Some(1206.92));
    assert_eq!(parse_number("1,206", true), Some(1.206));
    assert_eq!(parse_number("1,206", false), None);
    assert_eq!(parse_number("1,2.5", false), None);
}

#[test]
fn formulas_are_written_as_text_and_read_as_they_were() {
    let names = ["=1+1", "'=1+1", "''=a", "'a", "-5", "+a", "@a", "a;=b"];
    let durations = names.map(|name| SpecTiming { spec: name.to_owned(), millis: 1000 }).into();
    let mut history = History::default();
    history.add_measurement(&Measurement {
        source: "-r".to_owned(),
        at: Timestamp(1),
        labels: row_defaults().labels,
        durations,
    });
    let mut file = Vec::new();
    write(&mut file, &history).unwrap();
    for record in csv::Reader::from_reader(&file[..]).records() {
        for cell in record.unwrap().iter().filter(|cell| *cell != "-5") {
            assert!(!cell.starts_with(['=', '+', '-', '@', '\t', '\r', ' ']), "{cell:?}");
        }
    }
    let measurements = read(&file[..], &row_defaults()).unwrap().lessons;
    assert_eq!((measurements.len(), measurements[0].source.as_str()), (1, "-r"));
    let mut spec_names: Vec<&str> =
        measurements[0].durations.iter().map(|timing| &*timing.spec).collect();
    spec_names.sort_by_key(|name| names.iter().position(|original| original == name));
    assert_eq!(spec_names, names);

    let single_row = |name: &str| vec![(name.to_owned(), 1000)];
    assert_eq!(
        durations_and_problems("spec,seconds\n'=a,1\n").0,
        single_row("'=a"),
        "as earlier versions wrote it"
    );
    assert_eq!(
        durations_and_problems("spec,seconds,marked\n=a,1,spec\n").0,
        single_row("=a"),
        "as some spreadsheets save it"
    );
}
