use std::borrow::Cow;

use multibeam_live_view::fixture::{ScriptedRun, at, busy_run};
use multibeam_model::outcome::SpecState;
use multibeam_run_format::summary::{RunState, Summary};
use multibeam_runs::paste::RunAt;

use super::log::{LogPageFilter, LogTail, MAX_SPECS};
use super::{PageUrls, run, runs};

fn live(script: &ScriptedRun) -> Summary<'static> {
    Summary::from_live_status(Cow::Owned(script.status()))
}

fn log_html(tail: &LogTail, state: RunState) -> String {
    let (summary, at) = (Summary { state, ..live(&busy_run()) }, RunAt::Here("results".as_ref()));
    tail.document(&summary, at, &PageUrls::default()).parts().remove("specs").unwrap()
}

#[test]
fn a_run_shows_its_progress_and_the_oldest_spec_first() {
    let parts =
        run::document(&live(&busy_run()), &Default::default(), at(240.0), &PageUrls::default())
            .parts();
    assert!(parts["title"].starts_with("413/1200"), "{}", parts["title"]);
    assert!(parts["introduction"].contains("Running for 4m00s, about 11m02s left"));
    assert!(parts["targets"].contains("160 of 402 specs"));
    assert!(parts["failures"].contains("&lt;bool&gt;: false"));
    let position = |text| parts["running"].find(text).unwrap();
    assert!(position("StatefulSet") < position("3m00s") && position("3m00s") < position("DNS"));
}

#[test]
fn a_run_whose_process_died_can_be_resumed_but_not_cancelled() {
    let resume = Some("multibeam run --resume".to_owned());
    let died = Summary { state: RunState::Died, resume_command: resume, ..live(&busy_run()) };
    let parts = run::document(&died, &Default::default(), at(240.0), &PageUrls::default()).parts();
    assert!(
        parts["introduction"].contains("--resume") && !parts["introduction"].contains("/cancel")
    );
    assert!(!parts["running"].contains("StatefulSet") && !parts["targets"].contains("left"));
}

#[test]
fn without_results_failures_are_unknown() {
    let died = Summary { state: RunState::Died, ..Summary::default() };
    let parts = run::document(&died, &Default::default(), at(0.0), &PageUrls::default()).parts();
    assert!(parts["failures"].contains("multibeam results"), "{}", parts["failures"]);
}

#[test]
fn equal_failures_are_one_group() {
    let mut script = busy_run();
    for number in 0..600 {
        script.done(1, &format!("spec {number:03}."), SpecState::Failed, "no route");
    }
    let parts =
        run::document(&live(&script), &Default::default(), at(240.0), &PageUrls::default()).parts();
    for part in ["600 specs with the same message", "spec 499.", "and 100 more"] {
        assert!(parts["failures"].contains(part), "{part}: {}", parts["failures"]);
    }
    assert_eq!(parts["failures"].matches("no route").count(), 1);
}

#[test]
fn a_log_keeps_its_end_however_its_lines_are_divided() {
    let spec = |n| {
        [format!("[t] failed spec {n}."), "  first".to_owned(), format!("  {}", "x".repeat(20_000))]
    };
    let lines: Vec<String> = (0..MAX_SPECS + 5).flat_map(spec).collect();
    let render_in_chunks = |size| {
        let mut tail = LogTail::new("r", vec!["t".to_owned()], LogPageFilter::default());
        lines.chunks(size).for_each(|part| tail.add(part.to_vec()));
        log_html(&tail, RunState::Running)
    };
    let page = render_in_chunks(1);
    assert_eq!(page, render_in_chunks(lines.len()));
    assert!(page.contains("spec 5.") && !page.contains("spec 4."));
    assert_eq!(page.matches("card failed").count(), MAX_SPECS);
    assert!(page.len() < MAX_SPECS * 10_000);
}

#[test]
fn a_search_of_the_log_finds_words_in_finished_and_running_specs() {
    let search = |words: &str, state| {
        let filter = LogPageFilter { words: Some(words.to_owned()), ..LogPageFilter::default() };
        let mut tail = LogTail::new("r", vec!["t".to_owned()], filter);
        let lines = ["[t] passed Checkout pays", "[t] failed Checkout ships", "  no Parcel"];
        tail.add(lines.map(str::to_owned).to_vec());
        log_html(&tail, state)
    };
    for (words, found) in [
        ("PAYS checkout", "Checkout pays"),
        ("checkout - -parcel", "Checkout pays"),
        ("parcel", "Checkout ships"),
        ("statefulset", "StatefulSet"),
    ] {
        let page = search(words, RunState::Running);
        assert!(page.matches("<article").count() == 1 && page.contains(found), "{words}: {page}");
    }
    assert!(search("pays ships", RunState::Running).contains("no match"));
    assert!(search("statefulset", RunState::Died).contains("no match"));
}

#[test]
fn the_list_of_runs_has_their_failures_progress_and_duration() {
    let parts = runs::document(&[live(&busy_run())], at(240.0), &PageUrls::default()).parts();
    for cell in ["\"number failed\">", ">413 of 1200<", ">4m00s<"] {
        assert!(parts["open"].contains(cell), "{cell}: {}", parts["open"]);
    }
}
