//! The conventions that CONTRIBUTING.md gives for every crate.

use std::fs;
use std::path::{Path, PathBuf};

use proc_macro2::TokenTree;
use serde_json::Value;

use crate::cargo::members;
use crate::source::{children, find_paths, modules, tokens};

fn package_dir(package: &Value) -> &Path {
    Path::new(package["manifest_path"].as_str().unwrap()).parent().unwrap()
}

fn library(package: &Value) -> Option<&Value> {
    package["targets"].as_array().unwrap().iter().find(|target| target["kind"][0] == "lib")
}

/// All Rust files below a directory, with their source.
fn sources(directory: &Path) -> Vec<(PathBuf, String)> {
    let entries = fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
    let sources_at = |path: PathBuf| {
        if path.is_dir() {
            sources(&path)
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            let text = fs::read_to_string(&path).unwrap();
            vec![(path, text)]
        } else {
            Vec::new()
        }
    };
    entries.flat_map(sources_at).collect()
}

/// The names that the root of a crate imports from its own modules.
fn reexports(root: &str) -> Vec<String> {
    let tokens = tokens(root);
    let mut local_modules = children(&tokens);
    local_modules.extend(["crate", "self"].map(str::to_owned));
    let mut paths = Vec::new();
    let is_end = |token: &TokenTree| matches!(token, TokenTree::Punct(end) if end.as_char() == ';');
    let is_use = |token: &TokenTree| matches!(token, TokenTree::Ident(word) if word == "use");
    for item in tokens.split(is_end) {
        if let Some(at) = item.iter().position(is_use) {
            find_paths(&item[at..], &mut paths);
        }
    }
    let names = paths.into_iter().filter(|path| local_modules.contains(&path[0]));
    names.filter_map(|mut path| path.pop()).filter(|name| !local_modules.contains(name)).collect()
}

/// The paths in a file that go through one of these re-exports.
fn paths_via_reexports(text: &str, reexports: &[String]) -> Vec<String> {
    let mut paths = Vec::new();
    find_paths(&tokens(text), &mut paths);
    paths.retain(|path| path[0] == "crate" && reexports.contains(&path[1]));
    paths.iter().map(|path| path.join("::")).collect()
}

#[test]
fn every_crate_has_a_description() {
    for package in members() {
        assert!(package["description"].is_string(), "{} has none", package["name"]);
    }
}

#[test]
fn a_library_with_tests_has_them_run() {
    for package in members() {
        if library(&package).is_none_or(|library| library["test"] == true) {
            continue;
        }
        for (path, text) in sources(&package_dir(&package).join("src")) {
            let has_tests = text.contains("#[test]") || text.contains("#[tokio::test");
            assert!(!has_tests, "{} is never tested (hint: remove `test = false`)", path.display());
        }
    }
}

#[test]
fn only_one_module_puts_brackets_around_a_hint() {
    let crates = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../crates");
    let mut printers = Vec::new();
    for (path, text) in sources(&crates) {
        let path = path.strip_prefix(&crates).unwrap().to_str().unwrap().to_owned();
        let shipped = text.split("#[cfg(test)]\nmod tests {").next().unwrap();
        // A function's first parameter may be called `hint`.
        let has_brackets = |line: &str| line.contains("(hint: ") && !line.contains("fn ");
        if !path.contains("/tests") && shipped.lines().any(has_brackets) {
            printers.push(path);
        }
    }
    assert_eq!(printers, ["text/src/hint.rs"]);
}

#[test]
fn no_module_comes_from_another_crate() {
    for package in members() {
        for (path, text) in sources(package_dir(&package)) {
            for line in text.lines().filter_map(|line| line.trim().strip_prefix("#[path = \"")) {
                let module = path.with_file_name(line.trim_end_matches("\"]"));
                let is_in_package =
                    module.canonicalize().unwrap().starts_with(package_dir(&package));
                assert!(
                    is_in_package,
                    "{} (hint: share it in tests/support/fixtures)",
                    module.display()
                );
            }
        }
    }
}

#[test]
fn slow_imports_use_the_path_of_the_file() {
    let planted = reexports("mod a; mod b; pub use a::{inner, Item}; pub use other::Foreign;");
    let text = "use crate::{inner::x, a::Item, Foreign}; fn f(_: crate::Item) {}";
    assert_eq!(paths_via_reexports(text, &planted), ["crate::inner::x", "crate::Item"]);

    for package in members() {
        let Some(library) = library(&package) else { continue };
        let modules = modules(Path::new(library["src_path"].as_str().unwrap()));
        let reexports = reexports(&modules[&Vec::new()]);
        for (module, text) in &modules {
            let name = &package["name"];
            assert_eq!(
                paths_via_reexports(text, &reexports),
                [""; 0],
                "in {} of {name}",
                module.join("::")
            );
        }
    }
}
