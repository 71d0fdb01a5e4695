//! Prompts on the terminal for the product details of a conformance submission. Used if the user has no product file,
//! the `product.yaml` that normally supplies these details.

use std::io::{self, BufRead, Write};

use crate::product_file::{FIELDS, ProductFile, ProductValues, directory_hint, is_directory_name};

/// Why a question is asked again.
#[derive(Debug, thiserror::Error)]
enum WrongAnswer {
    #[error("{0}")]
    Field(String),
    #[error("expected {}", directory_hint())]
    Directory,
}

/// Asks for everything that a product file needs, one question at a time, and repeats a question after a
/// wrong answer. Gives `None` if the input ends before the last question.
///
/// # Errors
/// When the terminal cannot be read or written.
pub fn prompt_for_product(
    input: &mut impl BufRead,
    out: &mut impl Write,
) -> io::Result<Option<ProductFile>> {
    writeln!(out, "Describe the product. To skip an optional field, leave the answer empty.\n")?;
    let mut values = ProductValues::default();
    for info in &FIELDS {
        let note = if info.needed { "" } else { " (optional)" };
        writeln!(out, "{}{note}", info.doc)?;
        let check = |answer: &str| match answer {
            "" if !info.needed => Ok(()),
            answer => info.check(answer).map_err(WrongAnswer::Field),
        };
        let Some(answer) = prompt_until_valid(input, out, info.name, check)? else {
            return Ok(None);
        };
        if !answer.is_empty() {
            values.fields.insert(info.name, answer);
        }
    }
    writeln!(out, "Directory of the product. Its submissions are vX.Y/DIRECTORY.")?;
    let check =
        |answer: &str| is_directory_name(answer).then_some(()).ok_or(WrongAnswer::Directory);
    let Some(directory) = prompt_until_valid(input, out, "directory", check)? else {
        return Ok(None);
    };
    values.directory = Some(directory);
    writeln!(
        out,
        "How to create a cluster, in Markdown. End with a line that has only a dot, or with Ctrl-D."
    )?;
    let Some(setup) = read_setup_steps(input, out)? else { return Ok(None) };
    values.setup = Some(setup);
    Ok(Some(ProductFile::new(values)))
}

fn prompt_until_valid(
    input: &mut impl BufRead,
    out: &mut impl Write,
    name: &str,
    check: impl Fn(&str) -> Result<(), WrongAnswer>,
) -> io::Result<Option<String>> {
    loop {
        write!(out, "{name}: ")?;
        out.flush()?;
        let Some(answer) = read_line(input)? else { return Ok(None) };
        let answer = answer.trim();
        match check(answer) {
            Ok(()) => return Ok(Some(answer.to_owned())),
            Err(error) => writeln!(out, "  {error}")?,
        }
    }
}

/// Reads the steps for creating a cluster, until a line with only a dot or the end of the input. Returns `None` if the
/// input ends before any step was entered.
fn read_setup_steps(input: &mut impl BufRead, out: &mut impl Write) -> io::Result<Option<String>> {
    let mut text = String::new();
    loop {
        write!(out, "setup> ")?;
        out.flush()?;
        let Some(line) = read_line(input)? else {
            let has_text = !text.trim().is_empty();
            return Ok(has_text.then_some(text));
        };
        if line.trim_end() != "." {
            // A product file allows no control characters except tabs and newlines.
            text.extend(line.trim_end().chars().filter(|c| !c.is_control() || *c == '\t'));
            text.push('\n');
        } else if text.trim().is_empty() {
            writeln!(out, "  expected at least one step")?;
        } else {
            return Ok(Some(text));
        }
    }
}

/// The next line; `None` at the end of the input.
fn read_line(input: &mut impl BufRead) -> io::Result<Option<String>> {
    let mut line = String::new();
    Ok((input.read_line(&mut line)? > 0).then_some(line))
}

/// Serializes the answers as a product file, so that they need not be entered again.
pub fn file_text(file: &ProductFile) -> String {
    let quoted = |text: &str| serde_json::Value::from(text).to_string();
    let common = &file.common;
    let mut text = format!(
        "apiVersion: multibeam.dev/v1\nkind: Product\ndirectory: {}\nproduct:\n",
        quoted(common.directory.as_deref().unwrap_or_default())
    );
    for info in &FIELDS {
        if let Some(value) = common.fields.get(info.name) {
            text.push_str(&format!("  {}: {}\n", info.name, quoted(value)));
        }
    }
    text.push_str(&format!("setup: {}\n", quoted(common.setup.as_deref().unwrap_or_default())));
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::product_file::parse;

    const ANSWERS: &str = "Yoyodyne\nTurbo \"T\"\n1.30\nboat\ninstaller\nOne sentence: yes.\nyoyo\n\
        https://yoyo.dyne\n\nhttps://yoyo.dyne/docs\n\na@yoyo.dyne\n../x\nturbo\n.\nturbo up\n  wait\n.\n";

    #[test]
    fn wrong_answers_are_asked_for_again_and_right_ones_make_a_product_file() {
        let mut shown = Vec::new();
        let file = prompt_for_product(&mut ANSWERS.as_bytes(), &mut shown).unwrap().unwrap();
        let shown = String::from_utf8(shown).unwrap();
        for expected in ["expected distribution, hosted", "expected a URL", "at least one step"] {
            assert!(shown.contains(expected), "{expected:?} in\n{shown}");
        }
        assert_eq!(shown.matches("\ndirectory: ").count(), 2);
        let text = file_text(&file);
        let read = parse("product.yaml", text.as_bytes()).unwrap_or_else(|e| panic!("{e}\n{text}"));
        assert_eq!(read.file, file);
        let product = file.product(multibeam_conformance::MinorRelease::new(1, 36), "any");
        assert_eq!((product.field("version"), product.field("repo_url")), ("1.30", ""));
        assert_eq!(
            (product.directory.as_str(), product.setup.as_str()),
            ("turbo", "turbo up\n  wait\n")
        );
    }

    #[test]
    fn input_that_ends_early_gives_no_product_file() {
        for left_at in ["boat", "turbo up"] {
            let part = &ANSWERS[..ANSWERS.find(left_at).unwrap()];
            assert_eq!(
                prompt_for_product(&mut part.as_bytes(), &mut Vec::new()).unwrap(),
                None,
                "{left_at}"
            );
        }
    }

    #[test]
    fn the_end_of_the_input_ends_the_last_answer() {
        let ask =
            |answers: &str| prompt_for_product(&mut answers.as_bytes(), &mut Vec::new()).unwrap();
        let part = ANSWERS.strip_suffix(".\n").unwrap();
        let file = ask(part).unwrap();
        assert_eq!(file.common.setup.as_deref(), Some("turbo up\n  wait\n"));
        assert_eq!(ask(ANSWERS), Some(file));
    }
}
