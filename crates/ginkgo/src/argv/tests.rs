use proptest::prelude::*;

use super::*;

fn options(args: &[&str]) -> SuiteOptions {
    SuiteOptions { args: args.iter().map(ToString::to_string).collect(), ..Default::default() }
}

fn process<'a>(filters: &'a Filters, not_here: &'a [String]) -> ProcessSettings<'a> {
    ProcessSettings {
        process: 3,
        total: 4,
        host: "http://127.0.0.1:1/t/3",
        seed: -5,
        randomize_all: true,
        filters,
        not_here,
        output_directory: Some("/out/3"),
    }
}

#[test]
fn a_process_takes_its_filters_from_the_dry_run() {
    let options = options(&[
        "--provider=local",
        "--ginkgo.focus=mine",
        "--ginkgo.skip",
        "mine too",
        "-report-dir",
        "/shared",
        "--ginkgo.flake-attempts=2",
    ]);
    options.check().unwrap();
    let filters = Filters {
        skip: vec![r"\[Flaky\]".into()],
        label_filter: "a || b".into(),
        ..Filters::default()
    };
    let args = options.process_args(&process(&filters, &["^x$".into()]));
    assert_eq!(
        args,
        [
            "--ginkgo.parallel.process=3",
            "--ginkgo.parallel.total=4",
            "--ginkgo.parallel.host=http://127.0.0.1:1/t/3",
            "--ginkgo.seed=-5",
            "--ginkgo.timeout=86400s",
            "--ginkgo.no-color",
            "--ginkgo.randomize-all",
            r"--ginkgo.skip=\[Flaky\]",
            "--ginkgo.skip=^x$",
            "--ginkgo.label-filter=a || b",
            "--provider=local",
            "--report-dir=/out/3",
            "--ginkgo.flake-attempts=2",
        ]
    );
}

#[test]
fn a_dry_run_has_the_users_filters_and_writes_nothing_else() {
    let mut options = options(&["--report-dir=/x", "--ginkgo.focus", "b", "--provider=local"]);
    options.focus = vec!["a".into()];
    let args = options.dry_run_args("/tmp/r.json", 9);
    assert!(args.contains(&"--ginkgo.focus=a".to_owned()));
    assert!(args.contains(&"--ginkgo.focus=b".to_owned()));
    assert!(args.contains(&"--ginkgo.json-report=/tmp/r.json".to_owned()));
    assert!(!args.iter().any(|arg| arg.contains("report-dir") || arg.contains("parallel")));
    assert!(!args.contains(&"--ginkgo.randomize-all".to_owned()));
    assert!(options.shuffled().dry_run_args("r", 1).contains(&"--ginkgo.randomize-all".to_owned()));
}

#[test]
fn discovery_leaves_out_flags_that_write_or_send_something() {
    let mut options = options(&[
        "--report-dir=/x",
        "--test.coverprofile",
        "c.out",
        "-progress-report-url=http://h/",
        "--ginkgo.output-interceptor-mode=none",
        "--provider=local",
    ]);
    options.skip = vec!["a".into()];
    let args = options.quiet_probe_args("http://h/t/1", 9);
    assert_eq!(
        args,
        [
            "--ginkgo.parallel.process=1",
            "--ginkgo.parallel.total=2",
            "--ginkgo.parallel.host=http://h/t/1",
            "--ginkgo.noColor",
            "--ginkgo.timeout=86400s",
            "--ginkgo.seed=9",
            "--ginkgo.skip=a",
            "--provider=local",
        ]
    );
    assert_eq!(args[3..], options.dry_run_args("r", 9)[2..]);
    assert_eq!(options.interceptor_mode().as_deref(), Some("none"));
    // Workers compare these, so they must not change.
    assert_eq!(options.identifying_args(9).len(), 7);
}

#[test]
fn effective_arguments_are_those_that_affect_spec_selection() {
    let mut options = options(&["--provider=local"]);
    options.skip = vec!["a".into()];
    assert_eq!(
        options.identifying_args(9),
        ["--ginkgo.seed=9", "--ginkgo.skip=a", "--provider=local"]
    );
}

#[test]
fn a_plain_probe_does_not_have_the_users_filters() {
    let mut options = options(&["--ginkgo.focus=b", "--storage.testdriver=f"]);
    options.skip = vec!["a".into()];
    let args = options.plain_probe_args("http://h/t/1", 1, false);
    let focus: Vec<_> = args.iter().filter(|arg| arg.starts_with("--ginkgo.focus")).collect();
    assert_eq!(focus.len(), 1);
    assert!(focus[0].contains("selects nothing"));
    assert!(!args.iter().any(|arg| arg.starts_with("--ginkgo.skip")));
    assert!(args.contains(&"--storage.testdriver=f".to_owned()));
}

#[test]
fn reserved_flags_are_rejected() {
    for arg in ["--ginkgo.seed=1", "-ginkgo.parallel.total", "--ginkgo.timeout=1h"] {
        assert!(matches!(options(&[arg]).check(), Err(ArgvError::Owned { .. })), "{arg}");
    }
    for arg in ["word", "", "-", "--", "---x"] {
        assert!(matches!(options(&[arg]).check(), Err(ArgvError::NotAFlag { .. })), "{arg}");
    }
    assert!(matches!(options(&["--a=\0"]).check(), Err(ArgvError::ZeroByte { .. })));
    let long = format!("--a={}", "x".repeat(MAX_ARGUMENT_BYTES));
    assert!(matches!(options(&[&long]).check(), Err(ArgvError::TooLong { .. })));
    assert_eq!(options(&["--provider", "local", "--x"]).check(), Ok(()));
}

#[test]
fn quotes_like_go() {
    assert_eq!(
        quote_meta(r"a.b[c]{d}(e)|f^g$h*i+j?k\l-m"),
        r"a\.b\[c\]\{d\}\(e\)\|f\^g\$h\*i\+j\?k\\l-m"
    );
    assert_eq!(quote_meta("ü\n\t\"'"), "ü\n\t\"'");
    assert_eq!(quote_meta("\0"), r"\x00");
    assert_eq!(quote_meta("a\u{fffd}"), "a\u{fffd}", "it must not match a valid character");
}

#[test]
fn a_text_too_long_for_an_argument_is_an_error() {
    let long = "x".repeat(MAX_ARGUMENT_BYTES);
    assert!(matches!(exact_skip_patterns("s", [long.as_str()]), Err(ArgvError::TooLong { .. })));
}

#[test]
fn hundreds_of_texts_share_the_anchors_of_a_pattern() {
    assert_eq!(exact_skip_patterns("s.", ["a", "b|c", ""]).unwrap(), [r"^s\. (?:a|b\|c|)$"]);
    let texts = Vec::from_iter((0..5_000).map(|number| number.to_string()));
    let patterns = exact_skip_patterns("s", texts.iter().map(String::as_str)).unwrap();
    assert_eq!(patterns.concat().matches('^').count(), 13);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn patterns_stay_short_and_keep_every_text(
        pieces in proptest::collection::vec(("[ -~]{0,20}", 1usize..900), 0..60),
    ) {
        let texts: Vec<String> = pieces.iter().map(|(piece, times)| piece.repeat(*times)).collect();
        let patterns = exact_skip_patterns("suite", texts.iter().map(String::as_str)).unwrap();
        let inner = patterns.iter().map(|pattern| {
            let all = pattern.strip_prefix("^suite ").unwrap().strip_suffix('$').unwrap();
            all.strip_prefix("(?:").map_or(all, |texts| texts.strip_suffix(')').unwrap())
        });
        let whole: Vec<String> = texts.iter().map(|text| quote_meta(text)).collect();
        // Not prop_assert_eq, because it would print megabytes.
        prop_assert!(Vec::from_iter(inner).join("|") == whole.join("|"));
        for pattern in &patterns {
            prop_assert!(pattern.len() + "--ginkgo.skip=".len() <= MAX_ARGUMENT_BYTES);
        }
    }
}

#[test]
fn flake_attempts_are_read_as_go_reads_flags() {
    let attempts_for = |args: &[&str]| {
        flake_attempts(&args.iter().map(|arg| (*arg).to_owned()).collect::<Vec<_>>())
    };
    assert_eq!(attempts_for(&["--provider=skeleton"]), 1);
    assert_eq!(attempts_for(&["--ginkgo.flake-attempts=3"]), 3);
    assert_eq!(attempts_for(&["-ginkgo.flakeAttempts", "2", "--ginkgo.v"]), 2);
    assert_eq!(attempts_for(&["--ginkgo.flake-attempts=3", "--ginkgo.flake-attempts=0"]), 1);
}
