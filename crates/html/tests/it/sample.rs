//! A sample page that uses every component.

use std::borrow::Cow;
use std::time::Duration;

use multibeam_html::{
    Bar, BarKind, Column, Figure, IncidentMark, Lane, Page, Row, State, Timeline, badge, bar, card,
    code_block, collapsible, command_block, definition_list, filter_input, html, key_figures,
    log_block, sparkline, stacked_bar, state_cell, table, verdict_banner,
};
use multibeam_text::escape_unprintable;

/// Renders all components, with `text` wherever untrusted text can appear.
pub(crate) fn page(text: &str) -> String {
    Page::new(&format!("All parts {text}"))
        .heading("All parts")
        .introduction(html! {
            p { "A run of 450 specs in 3 targets." }
            (verdict_banner(State::Failed, &format!("This run cannot be certified: {text}")))
            (key_figures(&[
                Figure { value: "1h12m".to_owned(), name: "time", state: None },
                Figure { value: "447".to_owned(), name: "passed", state: Some(State::Passed) },
                Figure { value: "3".to_owned(), name: text, state: Some(State::Failed) },
            ]))
            (stacked_bar(&[(State::Passed, 440), (State::Failed, 3), (State::Lost, 0), (State::Skipped, 7)]))
        })
        .section("matrix", "Matrix", matrix(text))
        .section("failures", "Failures", failures(text))
        .section("states", "States", html! { p { @for state in State::ALL { (state) " " } } })
        .section("time", "Timeline", html! { (timeline(text)) })
        .section("empty", "Never shown", html! {})
        .render()
}

fn matrix(text: &str) -> multibeam_html::Markup {
    let columns = ["calico", "cilium", "flannel", text].map(Column::Turned);
    let columns =
        [&[Column::Text("Spec"), Column::Number("Fails"), Column::Text("Time")], &columns[..]]
            .concat();
    let rows = html! {
        @for number in 0..40_usize {
            tr {
                th scope="row" { "[sig-network] Services should serve " (number) " " (escape_unprintable(text)) }
                td.number { (number) " " (bar(State::Failed, number, 40)) }
                td { (sparkline("took 3s to 9s", &[Some(3.0), None, Some(9.0), Some(4.0), Some(6.5)])) }
                @for target in 0..3 { (state_cell(State::ALL[(number + target) % 8], None)) }
                (state_cell(State::Failed, Some("#failure-1")))
            }
        }
    };
    html! {
        (filter_input("specs", "Specs with", "#matrix ~ .scroll tbody tr"))
        (table("Where each spec fails", &columns, &rows))
    }
}

fn failures(text: &str) -> multibeam_html::Markup {
    let lines: String =
        (0..400).map(|line| format!("I0102 {line} waiting for pod {text}\n")).collect();
    let content = html! {
        (definition_list(&[("Fails in", html! { "calico " (badge(State::Failed, "3 times")) }), ("Nothing", html! {})]))
        (code_block("Message", &format!("Timed out after 300s.\nExpected {text}")))
        (command_block("Run it again", &format!("multibeam run --spec '{text}'")))
        (collapsible("Its log", &log_block("Log", &lines, 2_000, "all of it is in calico/e2e.log")))
    };
    card("failure-1", State::Failed, &format!("Services should serve {text}"), &content)
}

/// Two clusters with 24 processes and 2,400 specs.
fn timeline(text: &str) -> Timeline<'_> {
    let bar = |process: usize, at: usize| {
        let from = Duration::from_millis((at * 30_000 + process * 700) as u64);
        let kind = match (at * 31 + process * 17) % 97 {
            0 => BarKind::Spec(State::Failed),
            1 => BarKind::Spec(State::Flaky),
            2 => BarKind::Spec(State::Lost),
            3 => BarKind::Spec(State::Interrupted),
            4..8 => BarKind::Spec(State::Skipped),
            _ => BarKind::Spec(State::Passed),
        };
        Bar {
            from,
            to: from + Duration::from_millis(29_000 - (process * at % 20 * 1_000) as u64),
            kind,
            is_critical: process == 3 && at > 90,
            text: Cow::Owned(format!("spec {} {text}", at * 12 + process)),
            link: (kind == BarKind::Spec(State::Failed)).then(|| "#failure-1".to_owned()),
        }
    };
    let lane = |name| Lane {
        name,
        note: "12 processes".to_owned(),
        rows: (0..12)
            .map(|process| Row {
                planned: Vec::new(),
                name: (process + 1).to_string(),
                bars: (0..100).map(|at| bar(process, at)).collect(),
            })
            .collect(),
        marks: Vec::new(),
    };
    let mut lanes = vec![lane("calico-1"), lane(text)];
    let secs = Duration::from_secs;
    lanes[0].marks = vec![
        IncidentMark {
            from: secs(600),
            to: Some(secs(900)),
            state: State::Failed,
            text: Cow::Borrowed("no API server"),
        },
        IncidentMark { from: secs(2_000), to: None, state: State::Lost, text: Cow::Borrowed(text) },
    ];
    Timeline { id: "run", label: "What each process ran", end: secs(3_020), lanes }
}
