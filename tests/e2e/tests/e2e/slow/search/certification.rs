//! All outputs agree on whether generated runs can be certified, and with a model of the CNCF's bot.

use std::collections::BTreeSet;

use fastrand::Rng;
use multibeam_e2e::{Results, search};
use nix::sys::signal::Signal;
use serde_json::{Value, json};

use crate::support::lab::Lab;
use crate::support::vendor::{Build, Change, Halfway, Vendor, tests_of};

/// The newest release that is out. Its list is not built in.
const NEWEST_MINOR: u16 = 38;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Answer {
    Yes,
    No,
    CannotTell,
}

/// A model of the CNCF's bot: it accepts the three newest releases, each with the test list from the head of its
/// branch.
fn bot_accepts(minor: u16, junit: &str) -> bool {
    (NEWEST_MINOR - 2..=NEWEST_MINOR).contains(&minor) && has_passed(junit, &tests_of(minor, 99))
}

/// Whether these tests have passed, and no other conformance test has failed.
fn has_passed(junit: &str, required: &[String]) -> bool {
    let document = roxmltree::Document::parse(junit).unwrap();
    let mut passed = BTreeSet::new();
    for case in document.descendants().filter(|node| node.has_tag_name("testcase")) {
        let name = case.attribute("name").unwrap().trim_start_matches("[It] ");
        let has = |tag| case.children().any(|child| child.has_tag_name(tag));
        if name.contains("[Conformance]") && (has("failure") || has("error")) {
            return false;
        }
        passed.extend((!has("skipped")).then_some(name));
    }
    required.iter().all(|test| passed.contains(test.as_str()))
}

/// The answer of the bot, as far as this machine can know it.
fn expected(minor: u16, build: &Build, junit: &str, has_newest_list: bool) -> Answer {
    let is_known = minor < NEWEST_MINOR || minor == NEWEST_MINOR && has_newest_list;
    match if is_known { bot_accepts(minor, junit) } else { has_passed(junit, &build.tests) } {
        false => Answer::No,
        true if minor > NEWEST_MINOR => Answer::CannotTell,
        // No release has dropped that many tests.
        true if !is_known && build.tests.len() + 4 < tests_of(37, 99).len() => Answer::CannotTell,
        true => Answer::Yes,
    }
}

fn random_build(rng: &mut Rng, minor: u16) -> Build {
    let suffix = rng.choice(["", "+acme.1", "-gke.1200", "+k3s1"]).unwrap();
    let mut build = Build::new(minor, rng.u16(3..7), suffix);
    let index = rng.usize(..build.tests.len());
    match rng.u8(..10) {
        0 => drop(build.tests.remove(index)),
        1 => build.tests[index] = build.tests[index].replace("[Conformance]", "too [Conformance]"),
        2 => build.tests.push("[sig-acme] is fast [Conformance]".to_owned()),
        3 => build.skips = Some(build.tests[index].clone()),
        4 => build.fails = Some(build.tests[index].clone()),
        5 | 6 => build.tests = tests_of(minor, 99),
        7 => build.tests.truncate(300),
        _ => {}
    }
    build
}

fn random_event(rng: &mut Rng) -> Halfway {
    let change = rng.choice([Change::None, Change::NewCluster, Change::NewBuild]).unwrap();
    let signal = rng.choice([Some(Signal::SIGTERM), Some(Signal::SIGKILL), None]).unwrap();
    signal.map_or(Halfway::Outage(change), |signal| Halfway::Resume(signal, change))
}

/// What the README of a submission has to say about an event, and must not say otherwise.
fn check_claims(readme: &str, event: Option<Halfway>) {
    let is_resumed = matches!(event, Some(Halfway::Resume(..)));
    let has_changed = event.is_some_and(|event| event.change() != Change::None);
    for (text, is_expected) in [
        ("resumed at", is_resumed),
        ("SHAPED_HOLD asks for one failure", matches!(event, Some(Halfway::Outage(_)))),
        ("changed during the run", has_changed),
        ("All specs ran on one cluster", !is_resumed && !has_changed),
    ] {
        assert_eq!(readme.contains(text), is_expected, "{text:?} after {event:?} in:\n{readme}");
    }
}

fn verdict(document: &str, path_suffix: &str) -> Option<Answer> {
    let document: Value = serde_json::from_str(document).ok()?;
    let mut entries = document["places"].as_array()?.iter();
    let entry = entries.find(|entry| entry["place"].as_str().unwrap().ends_with(path_suffix))?;
    Some(match entry["verdict"].as_str()? {
        "verified" => Answer::Yes,
        "not-verified" => Answer::No,
        _ => Answer::CannotTell,
    })
}

/// The answer in the lines about a target. Without an objection, it is yes.
fn answer_in_lines<'a>(lines: impl Iterator<Item = &'a str>, name: &str) -> Answer {
    let target_lines = lines.filter_map(|line| line.strip_prefix(name)?.strip_prefix(": "));
    match target_lines.last() {
        Some(text) if text.starts_with("cannot tell") => Answer::CannotTell,
        Some(text) if !text.contains("can be used") => Answer::No,
        _ => Answer::Yes,
    }
}

fn answer_in_html(results: &Results, name: &str) -> Option<Answer> {
    let html = results.read("index.html");
    let Some((_, table)) = html.split_once("Certification status by target") else {
        // A single target has only the banner.
        let banner = html.split_once("<p class=\"verdict ")?.1.split_once("</p>")?.0;
        let words = [
            ("All required tests passed", Answer::Yes),
            (">No.", Answer::No),
            ("not enough to decide", Answer::CannotTell),
        ];
        return words.iter().find(|(word, _)| banner.contains(word)).map(|(_, answer)| *answer);
    };
    let cell = table.split_once(&format!(">{name}</th>"))?.1.split_once("</td>")?.0;
    let words = [("yes<", Answer::Yes), ("no<", Answer::No), ("unknown<", Answer::CannotTell)];
    words.iter().rev().find(|(word, _)| cell.contains(word)).map(|(_, answer)| *answer)
}

fn answer_in_readme(readme: &str) -> Answer {
    if readme.contains("cannot be used for certification") {
        Answer::No
    } else if readme.contains("not known whether") {
        Answer::CannotTell
    } else {
        Answer::Yes
    }
}

#[test]
fn all_outputs_agree_with_the_bot() {
    search("certification", 8, |rng| {
        let (vendor, has_newest_list) = (Vendor::new(), rng.bool());
        if has_newest_list {
            let _ = vendor.fetch("official", &Build::new(NEWEST_MINOR, 1, ""));
        }
        let minors = [35, 36, 36, 37, 37, NEWEST_MINOR, NEWEST_MINOR, NEWEST_MINOR + 2];
        let event = rng.bool().then(|| random_event(rng));
        let count = if event.is_some() { 1 } else { rng.usize(1..=2) };
        let minors = BTreeSet::from_iter((0..count).map(|_| minors[rng.usize(..minors.len())]));
        let mut last = None;
        for round in 0..=usize::from(event.is_none() && rng.u8(..4) == 0) {
            let builds = Vec::from_iter(minors.iter().map(|minor| random_build(rng, *minor)));
            let names = builds.iter().map(|build| format!("{}-try{round}", build.version));
            let names = Vec::from_iter(names);
            let file = vendor.file(&Vec::from_iter(names.iter().map(String::as_str).zip(&builds)));
            let ended = match event {
                Some(event) => {
                    vendor.run_with_event(&names[0], &builds[0], &Lab::new().cluster("a"), event)
                }
                None => vendor.run(&file, &[]),
            };
            last = Some((ended, file, names, builds));
        }
        let ((output, results), file, names, builds) = last.unwrap();
        if rng.u8(..4) == 0 {
            let smoke = file.set(&["certified"], false).set(&["suite", "focus"], json!([]));
            let _ = vendor.run(&smoke, &["--mode", "quick"]);
        }

        let verified = vendor.0.run(["verify", "--json", results.path().to_str().unwrap()]).stdout;
        let bundled = vendor.bundle(&["--force", "--json"]);
        assert_eq!(bundled.code(), 0, "{}", bundled.stderr);
        let elsewhere = vendor.verify_elsewhere(&["bundle", "--json"]).stdout;
        let (summary, mut mismatches, mut is_certified) = (results.summary(), Vec::new(), true);
        for ((&minor, build), name) in minors.iter().zip(&builds).zip(&names) {
            let dir = results.target(name)["dir"].as_str().unwrap().to_owned();
            let junit = results.read(&format!("{dir}/junit_01.xml"));
            let on_one_build = expected(minor, build, &junit, has_newest_list);
            let has_two_builds = event.is_some_and(|event| event.change() == Change::NewBuild);
            let answer = if has_two_builds { Answer::No } else { on_one_build };
            check_claims(&vendor.readme(minor), event);
            is_certified &= answer == Answer::Yes;
            let lines = summary["notCertifiable"].as_array().unwrap().iter();
            let submission = format!("v1.{minor}/turbo");
            // A machine without the list of a release cannot tell.
            let answer_elsewhere = verdict(&elsewhere, &submission);
            let answer_elsewhere = answer_elsewhere.map(|reported| {
                if reported == Answer::CannotTell && minor >= NEWEST_MINOR {
                    answer
                } else {
                    reported
                }
            });
            let sources = [
                ("the summary", Some(answer_in_lines(output.stdout.lines(), name))),
                ("run.json", Some(answer_in_lines(lines.flat_map(Value::as_str), name))),
                ("the HTML report", answer_in_html(&results, name)),
                ("verify", verdict(&verified, &dir)),
                ("bundle", verdict(&bundled.stdout, &submission)),
                ("README.md", Some(answer_in_readme(&vendor.readme(minor)))),
                ("verify elsewhere", answer_elsewhere),
            ];
            for (source, actual) in sources.iter().filter(|(_, actual)| *actual != Some(answer)) {
                let Build { tests, fails, skips, .. } = build;
                let build =
                    format!("{} tests, fails {fails:?}, skips {skips:?}, {event:?}", tests.len());
                mismatches
                    .push(format!("{name} ({build}): {source} says {actual:?}, not {answer:?}"));
            }
            let is_foreseeable =
                on_one_build != Answer::Yes && build.fails.is_none() && build.skips.is_none();
            if is_foreseeable && !output.stderr.contains("warning: these results") {
                mismatches.push(format!("{name}: no warning before the run"));
            }
        }
        if vendor.status(&results)["certified"] != is_certified {
            mismatches.push(format!("`certified` of the status is not {is_certified}"));
        }
        assert!(mismatches.is_empty(), "{}", mismatches.join("\n"));
    });
}
