//! Writes Multibeam's own findings as JUnit XML, for GitLab, Jenkins, and others. A test suite's JUnit report has a
//! separate writer, because that report must match Ginkgo's output byte for byte.

use std::io;

use quick_xml::Writer;
use quick_xml::events::{BytesDecl, BytesText, Event};

use crate::ci;
use crate::safe::escape_unprintable;

/// A `<testsuite>`.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Suite {
    /// Its name.
    pub name: String,
    /// Its properties, by name and value.
    pub properties: Vec<(String, String)>,
    /// Its cases.
    pub cases: Vec<Case>,
}

/// A `<testcase>`. Texts that are empty are left out.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Case {
    /// The name by which CI systems group cases.
    pub classname: String,
    /// Its name.
    pub name: String,
    /// How long it took.
    pub seconds: Option<f32>,
    /// How it ended.
    pub outcome: Outcome,
    /// Why it did not pass, in short.
    pub message: String,
    /// The details: the body of `<failure>` or `<error>`, or `<system-out>` for other outcomes.
    pub text: String,
}

/// How a case ended.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Outcome {
    /// It passed.
    #[default]
    Passed,
    /// It was not checked.
    Skipped,
    /// It failed.
    Failed,
    /// It could not be checked, and must not count as passed.
    Error,
}

type Xml = Writer<Vec<u8>>;

/// Renders a JUnit file. Characters that XML forbids are written as escape codes.
pub fn write(suites: &[Suite]) -> String {
    let mut xml = Writer::new_with_indent(Vec::new(), ' ', 2);
    write_document(&mut xml, suites).expect("writing to memory does not fail");
    // The file may be printed in a CI job. Escape CI commands as character references, which preserve the values.
    let text = String::from_utf8_lossy(xml.get_ref());
    ci::escape_commands_with(&text, |c, _| format!("&#{};", u32::from(c))).into_owned() + "\n"
}

fn write_document(xml: &mut Xml, suites: &[Suite]) -> io::Result<()> {
    xml.write_event(Event::Decl(BytesDecl::new("1.0", Some("UTF-8"), None)))?;
    let counts = counts(suites.iter().flat_map(|suite| &suite.cases));
    write_element(xml, "testsuites", &counts, |xml| {
        suites.iter().try_for_each(|child| write_suite(xml, child))
    })
}

fn counts<'a>(cases: impl Iterator<Item = &'a Case> + Clone) -> Vec<(&'static str, String)> {
    let count_of =
        |outcome| cases.clone().filter(|case| case.outcome == outcome).count().to_string();
    vec![
        ("tests", cases.clone().count().to_string()),
        ("failures", count_of(Outcome::Failed)),
        ("skipped", count_of(Outcome::Skipped)),
        ("errors", count_of(Outcome::Error)),
    ]
}

fn write_suite(xml: &mut Xml, suite: &Suite) -> io::Result<()> {
    let attributes = [vec![("name", suite.name.clone())], counts(suite.cases.iter())].concat();
    write_element(xml, "testsuite", &attributes, |xml| {
        if !suite.properties.is_empty() {
            write_element(xml, "properties", &[], |xml| {
                suite.properties.iter().try_for_each(|(name, value)| {
                    write_leaf(xml, "property", &[("name", name), ("value", value)], "")
                })
            })?;
        }
        suite.cases.iter().try_for_each(|child| write_case(xml, child))
    })
}

fn write_case(xml: &mut Xml, case: &Case) -> io::Result<()> {
    let mut attributes = vec![("name", case.name.clone()), ("classname", case.classname.clone())];
    attributes.extend(case.seconds.map(|seconds| ("time", seconds.to_string())));
    let message = [("message", case.message.as_str())];
    let message = if case.message.is_empty() { &[][..] } else { &message };
    write_element(xml, "testcase", &attributes, |xml| {
        match case.outcome {
            Outcome::Failed => return write_leaf(xml, "failure", message, &case.text),
            Outcome::Error => return write_leaf(xml, "error", message, &case.text),
            Outcome::Skipped => write_leaf(xml, "skipped", message, "")?,
            Outcome::Passed => {}
        }
        if case.text.is_empty() { Ok(()) } else { write_leaf(xml, "system-out", &[], &case.text) }
    })
}

fn write_element(
    xml: &mut Xml,
    name: &str,
    attributes: &[(&str, String)],
    content: impl FnOnce(&mut Xml) -> io::Result<()>,
) -> io::Result<()> {
    let attributes = attributes.iter().map(|(key, value)| (*key, escape_unprintable(value)));
    xml.create_element(name).with_attributes(attributes).write_inner_content(content).map(drop)
}

fn write_leaf(
    xml: &mut Xml,
    name: &str,
    attributes: &[(&str, &str)],
    text: &str,
) -> io::Result<()> {
    let attributes = attributes.iter().map(|(key, value)| (*key, escape_unprintable(value)));
    let element = xml.create_element(name).with_attributes(attributes);
    match text {
        "" => element.write_empty().map(drop),
        text => element.write_text_content(BytesText::new(&escape_unprintable(text))).map(drop),
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn test_case(outcome: Outcome, message: &str, text: &str) -> Case {
        let (message, text) = (message.to_owned(), text.to_owned());
        Case { classname: "c".into(), name: "n".into(), seconds: None, outcome, message, text }
    }

    #[test]
    fn each_outcome_has_its_element() {
        let cases = vec![
            Case { seconds: Some(1.5), ..test_case(Outcome::Passed, "", "said") },
            test_case(Outcome::Skipped, "later", ""),
            test_case(Outcome::Failed, "", "a < b"),
            test_case(Outcome::Error, "lost", ""),
        ];
        let suite = Suite { name: "s".into(), properties: vec![("a".into(), "b".into())], cases };
        let expected = r#"<?xml version="1.0" encoding="UTF-8"?>
<testsuites tests="4" failures="1" skipped="1" errors="1">
  <testsuite name="s" tests="4" failures="1" skipped="1" errors="1">
    <properties>
      <property name="a" value="b"/>
    </properties>
    <testcase name="n" classname="c" time="1.5">
      <system-out>said</system-out>
    </testcase>
    <testcase name="n" classname="c">
      <skipped message="later"/>
    </testcase>
    <testcase name="n" classname="c">
      <failure>a &lt; b</failure>
    </testcase>
    <testcase name="n" classname="c">
      <error message="lost"/>
    </testcase>
  </testsuite>
</testsuites>
"#;
        assert_eq!(write(&[suite]), expected);
    }

    proptest! {
            #[test]
            fn another_reader_finds_the_text_and_a_runner_no_command(
                text in "(\\PC|\n|\t|\r|\0|\u{fffe}|<|&|\"|\\]\\]>|::a|##\\[|--- |section_end:){1,12}",
            ) {
                let cases = vec![test_case(Outcome::Failed, &text, &text)];
                let file = write(&[Suite { cases, ..Suite::default() }]);
                prop_assert_eq!(&ci::escape_ci_commands(&file), &file);
                let read = roxmltree::Document::parse(&file).unwrap();
                let failure = read.descendants().find(|node| node.has_tag_name("failure")).unwrap();
    let shown = escape_unprintable(&text);
    prop_assert_eq!([failure.attribute("message"), failure.text()], [Some(&*shown); 2]);
            }
        }
}
