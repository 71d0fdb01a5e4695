//! Keeps out names that tell a reader nothing. CONTRIBUTING.md has examples of better ones.

use std::fs;

use proc_macro2::{TokenStream, TokenTree};

use crate::limits_page::root;

/// Adds the words and signs of source code to `words`, without comments and literals.
fn flatten(tokens: TokenStream, words: &mut Vec<String>) {
    for token in tokens {
        match token {
            TokenTree::Group(group) => flatten(group.stream(), words),
            TokenTree::Literal(_) => {}
            word => words.push(word.to_string()),
        }
    }
}

/// Advice for each vague name in source code. Public constants are spared, because released names stay.
fn vague_names(source: &str) -> Vec<String> {
    let mut words = Vec::new();
    flatten(source.parse().unwrap(), &mut words);
    let advice = words.windows(3).filter_map(|three| match [0, 1, 2].map(|at| &*three[at]) {
        ["|", "it", "," | ":"] | [_, "it", "|"] => {
            Some("`it`: say what the argument is".to_owned())
        }
        ["pub", "const", _] => None,
        [_, "const", name] if name.contains("PATIENCE") => {
            Some(format!("`{name}`: name the timeout after what it waits for"))
        }
        [_, "const", name] if name == "MOST" || name.starts_with("MOST_") => {
            Some(format!("`{name}`: begin a limit with `MAX_`"))
        }
        _ => None,
    });
    advice.collect()
}

#[test]
fn no_source_has_a_vague_name() {
    let folders = ["crates", "proto", "tests", "fuzz/src", "fuzz/fuzz_targets"];
    let mut open = Vec::from(folders.map(|folder| root().join(folder)));
    let (mut files, mut found) = (0, Vec::new());
    while let Some(path) = open.pop() {
        if path.is_dir() && !path.is_symlink() && !path.ends_with("node_modules") {
            open.extend(fs::read_dir(path).unwrap().map(|entry| entry.unwrap().path()));
        } else if path.extension().is_some_and(|ending| ending == "rs") {
            files += 1;
            let name = path.strip_prefix(root()).unwrap().display();
            let advice = vague_names(&fs::read_to_string(&path).unwrap());
            found.extend(advice.iter().map(|advice| format!("{name}: {advice}")));
        }
    }
    assert!(files > 1000, "{files} files");
    assert!(found.is_empty(), "{}", found.join("\n"));
}

#[test]
fn planted_names_are_found() {
    for (source, expected) in [
        ("all.map(|it| it.name)", 1),
        ("all.map(|(_, it)| it.name)", 1),
        ("use a; const PATIENCE: u8 = 1;", 1),
        ("pub(crate) const MOST_LINES: u8 = 1;", 1),
        ("pub const MOST_LINES: u8 = MAX_LINES;", 0),
        ("all.map(|spec| \"|it|\") // |it|", 0),
    ] {
        assert_eq!(vague_names(source).len(), expected, "{source}");
    }
}
