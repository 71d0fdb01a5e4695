use multibeam_text::Style;

use super::*;

fn formats(blocks: Vec<Block>) -> [String; 3] {
    let document = Document { blocks, rest: "all is elsewhere" };
    let lines = Vec::from_iter(document.terminal().iter().map(|line| line.paint(Style::PLAIN)));
    [lines.join("\n"), document.markdown(), document.markup().0]
}

fn card(heading: &str, blocks: Vec<Block>) -> Card {
    Card {
        id: "a".into(),
        state: State::Failed,
        heading: Phrase::words("failed ").quote(heading),
        blocks,
    }
}

#[test]
fn each_format_says_what_it_leaves_out() {
    let names = Block::names((0..600).map(|number| format!("spec {number}")));
    let cards =
        Block::Cards((0..600).map(|number| card(&format!("group {number}"), vec![])).collect());
    let [terminal, markdown, page] = formats(vec![names, cards]);
    assert!(terminal.contains("590 more (all is elsewhere)") && terminal.contains("570 more"));
    assert!(markdown.contains("500 more (all is elsewhere)") && markdown.contains("500 more"));
    assert!(page.contains("100 more (all is elsewhere)") && page.contains("100 more"));
}

#[test]
fn quoted_text_has_no_effect() {
    let hostile = "<b>@all</b> ``` \u{1b}[2J";
    let blocks =
        vec![Block::Message(hostile.into()), Block::Facts(vec![("proof", hostile.into())])];
    let [terminal, markdown, page] = formats(vec![Block::Cards(vec![card(hostile, blocks)])]);
    assert!(![&terminal, &markdown, &page].iter().any(|text| text.contains('\u{1b}')));
    assert!(!page.contains("<b>"), "{page}");
    assert!(
        markdown.starts_with("#### Failed ````<b>@all") && markdown.contains("````text\n<b>"),
        "{markdown}"
    );
}

#[test]
fn markdown_fits_a_job_summary_and_keeps_its_last_command() {
    let long = || Block::names((0..100).map(|_| "x".repeat(3000)));
    let cards = Block::Cards((0..100).map(|_| card("large", vec![long()])).collect());
    let [_, markdown, _] = formats(vec![cards, Block::Command("rerun", "multibeam run".into())]);
    assert!(markdown.len() < 1 << 20);
    assert!(
        markdown.ends_with("multibeam run\n```\n\nSome details are left out (all is elsewhere).\n")
    );
}

#[test]
fn an_empty_section_is_left_out() {
    let section =
        Block::Section("a", "flakes".into(), vec![Block::List(vec![]), Block::Cards(vec![])]);
    assert_eq!(formats(vec![section]), ["", "\n", ""]);
}
