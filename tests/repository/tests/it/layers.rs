//! Checks the layering of the binary's source files. They have no dependency cycles, so each can be read knowing only
//! those below it. Each layer (a top-level directory or file) uses only the layers that the table allows.
//!
//! The source is read as tokens. A file uses another one if it names a path into it: `crate::terminal::warn`
//! is in `terminal.rs`, which may re-export it from `terminal/notice.rs`. Tests may use everything.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use crate::source::{Module, children, find_paths, modules, tokens};

/// The layers of `crates/cli/src`, and what each may use. The lowest comes first.
const LAYERS: &[(&str, &[&str])] = &[
    ("args", &[]),
    ("service_start", &["args"]),
    ("terminal", &["args"]),
    ("error", &["terminal"]),
    ("runtime", &["error", "terminal"]),
    ("view", &["args", "error", "terminal"]),
    ("notices", &["error", "terminal", "view"]),
    ("default_results", &["args", "error", "notices"]),
    ("product", &["notices", "terminal"]),
    ("running", &["args", "error", "notices", "terminal", "view"]),
    (
        "commands",
        &[
            "args",
            "default_results",
            "error",
            "notices",
            "product",
            "running",
            "runtime",
            "terminal",
            "view",
        ],
    ),
];

#[test]
fn no_files_use_each_other() {
    assert_eq!(Sources::read_cli().find_cycle(), None);
}

#[test]
fn layers_use_only_what_the_table_allows() {
    let sources = Sources::read_cli();
    let listed: Vec<&str> = LAYERS.iter().map(|(layer, _)| *layer).collect();
    let existing: BTreeSet<&str> = sources.0.keys().filter_map(|module| layer(module)).collect();
    assert_eq!(existing, listed.iter().copied().collect(), "add new layers here");
    for (index, (layer, below)) in LAYERS.iter().enumerate() {
        let upwards = below.iter().find(|used| !listed[..index].contains(used));
        assert_eq!(upwards, None, "{layer} may only use layers above its row");
    }
    assert_eq!(sources.forbidden(), [""; 0]);
}

#[test]
fn slow_a_planted_cycle_is_found() {
    let planted = |file: [&str; 2], extra_code: &str| {
        let mut sources = Sources::read_cli();
        let text = sources.0.get_mut(&file.map(str::to_owned)[..]).unwrap();
        *text += extra_code;
        sources
    };
    let text = |extra_code: &str| planted(["terminal", "meter"], extra_code);
    for extra_code in [
        "use crate::error::CliError;",
        "use {super::Style, std::io};",
        "fn planted() { print(format!(\"{}\", crate::error::with_causes(&error))); }",
    ] {
        let cycle = text(extra_code).find_cycle().expect(extra_code);
        assert!(cycle.contains("terminal::meter"), "{extra_code}: {cycle}");
    }
    let upwards = text("use crate::commands::dispatch;").forbidden();
    assert_eq!(upwards, ["terminal::meter must not use commands"]);
    let sideways = planted(["commands", "plan"], "use super::list::run;").forbidden();
    assert_eq!(sideways, ["commands::plan must not use commands::list"]);
    for harmless in ["use std::error;", "#[cfg(test)] mod tests { use crate::error::Exit; }"] {
        let sources = text(harmless);
        assert_eq!((sources.find_cycle(), sources.forbidden()), (None, vec![]), "{harmless}");
    }
}

/// The source of each module outside of tests.
struct Sources(BTreeMap<Module, String>);

impl Sources {
    fn read_cli() -> Self {
        let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../crates/cli/src/lib.rs");
        let sources = modules(&root);
        assert!(sources.len() > 80, "{} files", sources.len());
        Self(sources)
    }

    /// The other modules that a module uses.
    fn used_by(&self, module: &Module) -> BTreeSet<&Module> {
        let tokens = tokens(&self.0[module]);
        let children = children(&tokens);
        let mut paths = Vec::new();
        find_paths(&tokens, &mut paths);
        let resolved = paths.into_iter().filter_map(|path| {
            let mut current = module.clone();
            let is_local =
                |name: &str| name == "self" || children.iter().any(|child| child == name);
            if !["crate", "super"].contains(&&*path[0]) && !is_local(&path[0]) {
                return None;
            }
            for name in path {
                match name.as_str() {
                    "crate" => current.clear(),
                    "super" => drop(current.pop()),
                    "self" => {}
                    _ => current.push(name),
                }
                if !self.0.contains_key(&current) {
                    current.pop();
                    break;
                }
            }
            self.0.get_key_value(&current).map(|(used, _)| used)
        });
        resolved.filter(|used| *used != module).collect()
    }

    /// A cycle of modules, each of which uses the next one.
    fn find_cycle(&self) -> Option<String> {
        let uses: BTreeMap<&Module, BTreeSet<&Module>> =
            self.0.keys().map(|module| (module, self.used_by(module))).collect();
        let mut done = BTreeSet::new();
        uses.keys().find_map(|module| find_cycle_from(module, &uses, &mut Vec::new(), &mut done))
    }

    /// Uses that the table does not allow, and commands that use other commands.
    fn forbidden(&self) -> Vec<String> {
        let mut violations = Vec::new();
        for module in self.0.keys() {
            let Some(from_layer) = layer(module) else { continue };
            let below =
                LAYERS.iter().find(|(layer, _)| *layer == from_layer).map_or(&[][..], |row| row.1);
            for used in self.used_by(module) {
                let is_allowed = match layer(used) {
                    Some("commands") if from_layer == "commands" => {
                        module.len() == 1 || module.get(1) == used.get(1)
                    }
                    Some(to_layer) => to_layer == from_layer || below.contains(&to_layer),
                    None => false,
                };
                if !is_allowed {
                    violations.push(format!(
                        "{} must not use {}",
                        module.join("::"),
                        used.join("::")
                    ));
                }
            }
        }
        violations
    }
}

fn find_cycle_from<'a>(
    module: &'a Module,
    uses: &BTreeMap<&'a Module, BTreeSet<&'a Module>>,
    path: &mut Vec<&'a Module>,
    done: &mut BTreeSet<&'a Module>,
) -> Option<String> {
    if let Some(start) = path.iter().position(|visited| *visited == module) {
        let names = path[start..].iter().chain([&module]).map(|module| module.join("::"));
        return Some(names.collect::<Vec<_>>().join(" uses "));
    }
    if done.contains(module) {
        return None;
    }
    path.push(module);
    let cycle = uses[module].iter().find_map(|used| find_cycle_from(used, uses, path, done));
    path.pop();
    done.insert(module);
    cycle
}

/// The layer of a module; the root of the crate has none.
fn layer(module: &Module) -> Option<&str> {
    module.first().map(String::as_str)
}
