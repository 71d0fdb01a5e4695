//! Reads Rust source as tokens, to find its modules and the paths that it names.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use proc_macro2::{Delimiter, Group, TokenStream, TokenTree};

/// The path of a module, from the root of the crate.
pub(crate) type Module = Vec<String>;

/// The source of each module of a crate outside of tests.
pub(crate) fn modules(root: &Path) -> BTreeMap<Module, String> {
    let mut modules = BTreeMap::new();
    let mut pending = vec![(Module::new(), root.to_owned())];
    while let Some((module, file)) = pending.pop() {
        let text = fs::read_to_string(file).unwrap();
        for child in children(&tokens(&text)) {
            let child = [&module[..], &[child]].concat();
            let file = root.with_file_name(child.join("/")).with_extension("rs");
            pending.push((child, file));
        }
        modules.insert(module, text);
    }
    modules
}

/// The tokens of a file, without items that are for tests only.
pub(crate) fn tokens(text: &str) -> Vec<TokenTree> {
    let all: TokenStream = text.parse().unwrap();
    let mut all = all.into_iter();
    let mut kept = Vec::new();
    while let Some(token) = all.next() {
        if !matches!(&token, TokenTree::Group(group) if is_for_tests(group)) {
            kept.push(token);
            continue;
        }
        // Also remove the `#` before it.
        kept.pop();
        let ends = |token: &TokenTree| match token {
            TokenTree::Punct(punct) => punct.as_char() == ';',
            TokenTree::Group(group) => group.delimiter() == Delimiter::Brace,
            _ => false,
        };
        all.find(ends);
    }
    kept
}

/// Whether an attribute is `#[cfg(test)]`.
fn is_for_tests(attribute: &Group) -> bool {
    attribute.stream().to_string().replace(' ', "") == "cfg(test)"
}

/// The modules that a file declares and that are in their own files.
pub(crate) fn children(tokens: &[TokenTree]) -> Vec<String> {
    let declared = tokens.windows(3).filter_map(|three| match three {
        [TokenTree::Ident(word), TokenTree::Ident(name), TokenTree::Punct(end)]
            if word == "mod" && end.as_char() == ';' =>
        {
            Some(name.to_string())
        }
        _ => None,
    });
    declared.collect()
}

/// All paths with more than one name. `use` trees are expanded.
pub(crate) fn find_paths(tokens: &[TokenTree], paths: &mut Vec<Vec<String>>) {
    let mut rest = tokens;
    while let Some(token) = rest.first() {
        rest = match token {
            TokenTree::Ident(_) => find_path(rest, &[], paths),
            TokenTree::Group(group) => {
                find_paths(&group.stream().into_iter().collect::<Vec<_>>(), paths);
                &rest[1..]
            }
            _ => &rest[1..],
        };
    }
}

/// Reads the path at the start of `rest`, which continues `prefix`. Returns the tokens after it.
fn find_path<'a>(
    mut rest: &'a [TokenTree],
    prefix: &[String],
    paths: &mut Vec<Vec<String>>,
) -> &'a [TokenTree] {
    let is_punct = |token: &TokenTree, sign| matches!(token, TokenTree::Punct(punct) if punct.as_char() == sign);
    let mut path = prefix.to_vec();
    loop {
        match rest {
            [TokenTree::Ident(name), first, second, after @ ..]
                if is_punct(first, ':') && is_punct(second, ':') =>
            {
                path.push(name.to_string());
                rest = after;
                continue;
            }
            [TokenTree::Ident(name), after @ ..] => {
                path.push(name.to_string());
                rest = after;
            }
            [TokenTree::Group(group), after @ ..] if group.delimiter() == Delimiter::Brace => {
                let parts: Vec<TokenTree> = group.stream().into_iter().collect();
                for part in parts.split(|token| is_punct(token, ',')) {
                    find_path(part, &path, paths);
                }
                return after;
            }
            // `*`, or the type arguments of a function.
            _ => {}
        }
        if path.len() > 1 {
            paths.push(path);
        }
        return rest;
    }
}
