use proptest::prelude::*;

use super::*;

fn labels(cni: &str) -> BTreeMap<String, String> {
    BTreeMap::from([("cni".to_owned(), cni.to_owned())])
}

fn measurement(source: u32, cni: &str, durations: &[(&str, u32)]) -> Measurement {
    let timing =
        |(spec, millis): &(&str, u32)| SpecTiming { spec: (*spec).to_owned(), millis: *millis };
    Measurement {
        source: format!("run-{source}/{cni}"),
        at: Timestamp(i64::from(source)),
        labels: labels(cni),
        durations: durations.iter().map(timing).collect(),
    }
}

fn history_of(measurements: &[Measurement]) -> History {
    let mut history = History::default();
    for measurement in measurements {
        history.add_measurement(measurement);
    }
    history
}

/// Formats the rows of a history, without the internal source IDs.
fn format_rows(history: &History) -> Vec<String> {
    let sample = |sample: &DurationSample<'_>| format!(" {:?} by {}", sample.took, sample.source);
    let row = |row: SpecSamples<'_>| {
        format!("{}:{}", row.spec, row.seen.iter().map(sample).collect::<String>())
    };
    history.rows().map(row).collect()
}

/// Checks that the separately maintained counts agree with the samples.
fn assert_consistent(history: &History) {
    let all = || history.specs.values().flatten();
    assert_eq!(history.samples, all().count() as u64);
    for (id, source) in &history.sources {
        let count = all().filter(|sample| sample.source == *id).count() as u64;
        assert_eq!((source.samples, count > 0), (count, true), "{source:?}");
    }
    assert!(history.specs.values().all(|samples| !samples.is_empty()));
    assert!(all().all(|sample| history.sources.contains_key(&sample.source)));
}

#[test]
fn a_measurement_counts_once_however_often_it_arrives() {
    let mut history = History::default();
    let first = measurement(1, "a", &[("x  y", 5), ("z", 7), ("x y", 9)]);
    assert!(history.add_measurement(&first));
    let once = history.clone();
    assert!(!history.add_measurement(&first));
    assert_eq!(history, once);
    assert_eq!(format_rows(&history), ["x y: 5ms by run-1/a", "z: 7ms by run-1/a"]);
}

#[test]
fn the_newest_nine_stay_for_each_set_of_labels() {
    let mut all: Vec<Measurement> = (0..12).map(|n| measurement(n, "a", &[("x", n)])).collect();
    all.push(measurement(0, "b", &[("x", 100)]));
    let history = history_of(&all);
    assert_consistent(&history);
    let row = history.rows().next().unwrap();
    let millis: Vec<u128> = row.seen.iter().map(|sample| sample.took.as_millis()).collect();
    assert_eq!(millis, [11, 10, 9, 8, 7, 6, 5, 4, 3, 100]);
    assert_eq!(history.sources(), 10, "sources without durations are removed");
    let mut again = history.clone();
    assert!(!again.add_measurement(&all[0]), "it is older than everything that is kept");
    assert_eq!(again, history);
}

#[test]
fn a_renamed_test_keeps_its_durations() {
    let (old, new) = ("[sig-a] x [Serial] y [Slow]", "[sig-a] x y [Slow] [Serial]");
    let measurements = [
        measurement(1, "a", &[(old, 1), ("z", 9)]),
        measurement(2, "b", &[(new, 2)]),
        measurement(3, "a", &[(new, 3)]),
        measurement(2, "a", &[(old, 4)]),
    ];
    let history = history_of(&measurements);
    let tests: Vec<SpecSamples<'_>> = history.tests().into_values().collect();
    let millis =
        |row: &SpecSamples<'_>| row.seen.iter().map(|s| s.took.as_millis()).collect::<Vec<_>>();
    assert_eq!(tests.iter().map(|row| row.spec).collect::<Vec<_>>(), [new, "z"]);
    assert_eq!(millis(&tests[0]), [3, 4, 2, 1]);
    // Stored and exported rows keep the names under which the specs ran.
    assert_eq!(history.rows().map(|row| row.spec).collect::<Vec<_>>(), [old, new, "z"]);
}

#[test]
fn invalid_durations_are_skipped() {
    let long = "x".repeat(MAX_TEXT_BYTES + 1);
    let nonsense = measurement(1, "a", &[(" ", 1), ("x", u32::MAX), (&long, 1)]);
    let mut history = History::default();
    assert!(!history.add_measurement(&nonsense));
    assert_eq!(history, History::default());
}

#[test]
fn the_oldest_source_is_evicted_when_there_are_too_many() {
    let count = u32::try_from(MAX_SOURCES).unwrap() + 3;
    let texts: Vec<String> = (0..count).map(|n| format!("spec {n}")).collect();
    let from_source = |n: u32| measurement(n, "a", &[(&texts[n as usize], n)]);
    let history = history_of(&(0..count).map(from_source).collect::<Vec<_>>());
    assert_consistent(&history);
    assert_eq!(history.sources(), MAX_SOURCES);
    assert!(history.rows().all(|row| row.seen[0].at.0 >= 3));
}

#[test]
fn a_suite_that_is_too_large_is_kept_in_part() {
    let texts: Vec<String> =
        (0..MAX_SAMPLES_PER_SOURCE + 10).map(|n| format!("spec {n}")).collect();
    let all: Vec<(&str, u32)> = texts.iter().map(|text| (text.as_str(), 1)).collect();
    let mut history = history_of(&[measurement(1, "a", &[("old", 1)])]);
    history.add_measurement(&measurement(2, "a", &all));
    assert_consistent(&history);
    // The large suite does not evict other sources.
    assert_eq!(history.sources(), 2);
    assert_eq!(u64::try_from(history.spec_count()).unwrap(), MAX_SAMPLES_PER_SOURCE + 1);
}

#[test]
fn bytes_of_another_format_are_refused() {
    let history = history_of(&[measurement(1, "a", &[("x", 5)])]);
    let mut bytes = history.encode();
    assert_eq!(History::decode(&bytes).unwrap(), history);
    bytes[0] += 1;
    assert!(matches!(History::decode(&bytes), Err(HistoryError::Format { found: 2 })));
    assert!(matches!(History::decode(&[]), Err(HistoryError::Empty)));
    assert!(matches!(History::decode(&[FORMAT, 9]), Err(HistoryError::Damaged(_))));
}

fn any_measurements() -> impl Strategy<Value = Vec<Measurement>> {
    let timing = (0..4_usize, 0..1000_u32);
    let raw_measurement = (0..14_u32, 0..2_usize, prop::collection::vec(timing, 0..4));
    prop::collection::vec(raw_measurement, 0..40).prop_map(|measurements| {
        let mut used_keys = BTreeSet::new();
        let measurement = |(source, cni, mut durations): (u32, usize, Vec<(usize, u32)>)| {
            // A source has one duration for each spec.
            durations.retain(|(spec, _)| used_keys.insert((source, cni, *spec)));
            let spec = |(spec, millis)| (["w", "x", "y", "z"][spec], millis);
            let durations: Vec<(&str, u32)> = durations.into_iter().map(spec).collect();
            measurement(source, ["a", "b"][cni], &durations)
        };
        measurements.into_iter().map(measurement).collect()
    })
}

proptest! {
    #[test]
    fn order_and_repeats_do_not_matter(
        (measurements, other) in any_measurements()
            .prop_flat_map(|measurements| (Just(measurements.clone()), Just(measurements).prop_shuffle())),
    ) {
        let history = history_of(&measurements);
        assert_consistent(&history);
        prop_assert_eq!(format_rows(&history), format_rows(&history_of(&other)));
        let mut again = history.clone();
        for measurement in other {
            prop_assert!(!again.add_measurement(&measurement));
        }
        prop_assert_eq!(&again, &history);
        prop_assert_eq!(format_rows(&history_of(&history.measurements())), format_rows(&history));
        prop_assert_eq!(History::decode(&history.encode()).unwrap(), history);
    }
}
