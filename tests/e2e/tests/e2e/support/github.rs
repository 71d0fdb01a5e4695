//! Enough of GitHub's runner for action.yml and the example workflows. Shell steps run for real. Caches and artifacts
//! are directories.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use multibeam_e2e::{Program, Scratch};
use serde_json::Value;

/// Values of expressions by their names, such as `matrix.shard`, or variables.
pub(crate) type NamedValues = BTreeMap<String, String>;

/// The state that persists between jobs.
pub(crate) struct GitHub<'a> {
    pub(crate) scratch: &'a Scratch,
    /// The variables of all steps.
    pub(crate) env: NamedValues,
    /// The keys of the caches, the oldest first.
    pub(crate) caches: Vec<String>,
    /// The output of the last job.
    pub(crate) log: String,
}

/// The root of the repository.
pub(crate) fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

pub(crate) fn yaml(path: &str) -> Value {
    serde_saphyr::from_str(&fs::read_to_string(root().join(path)).unwrap()).unwrap()
}

pub(crate) fn named_values<const N: usize>(pairs: [(&str, &str); N]) -> NamedValues {
    pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).into()
}

fn evaluate(expression: &str, context: &NamedValues) -> String {
    let (expression, value) = (expression.trim(), |part| evaluate(part, context));
    if let Some((left, right)) = expression.split_once("&&") {
        (value(left) == "true" && value(right) == "true").to_string()
    } else if let Some((left, right)) = expression.split_once("==") {
        (value(left) == value(right)).to_string()
    } else if let Some((left, right)) = expression.split_once("!=") {
        (value(left) != value(right)).to_string()
    } else if let Some((text, end)) =
        expression.strip_prefix("!endsWith(").and_then(|rest| rest.split_once(','))
    {
        (!value(text).ends_with(&value(end.trim_end_matches(')')))).to_string()
    } else if expression.starts_with('\'') {
        expression.trim_matches('\'').to_owned()
    } else {
        let unset = expression.starts_with("steps.").then(String::new);
        context
            .get(expression)
            .cloned()
            .or(unset)
            .unwrap_or_else(|| panic!("unknown: {expression}"))
    }
}

/// The values of a map, with their expressions replaced.
fn expand(map: &Value, context: &NamedValues) -> NamedValues {
    let expand = |value: &Value| {
        let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
        let part = |part: &str| {
            part.split_once("}}")
                .map_or(part.to_owned(), |(expression, rest)| evaluate(expression, context) + rest)
        };
        text.split("${{").map(part).collect()
    };
    map.as_object()
        .into_iter()
        .flatten()
        .map(|(name, value)| (name.clone(), expand(value)))
        .collect()
}

/// Copies a file or a directory. Returns whether it exists.
fn copy(from: &Path, to: &Path, include_hidden: bool) -> bool {
    if from.is_dir() {
        for name in fs::read_dir(from).unwrap().map(|entry| entry.unwrap().file_name()) {
            if include_hidden || !name.to_string_lossy().starts_with('.') {
                copy(&from.join(&name), &to.join(&name), include_hidden);
            }
        }
    } else if from.exists() {
        fs::create_dir_all(to.parent().unwrap()).unwrap();
        fs::copy(from, to).unwrap();
    }
    from.exists()
}

impl GitHub<'_> {
    /// The directory of the job in progress, or of the last one.
    pub(crate) fn workspace(&self) -> PathBuf {
        self.scratch.path().join("job")
    }

    /// Empties the workspace, as for a new machine.
    pub(crate) fn start_job(&mut self) {
        let _ = fs::remove_dir_all(self.workspace());
        fs::create_dir_all(self.workspace().join("temp")).unwrap();
        self.log.clear();
    }

    /// Runs a job of a workflow, and returns whether it has passed. `context` has its matrix.
    pub(crate) fn job(&mut self, job: &Value, mut context: NamedValues) -> bool {
        self.start_job();
        let temp = self.workspace().join("temp").display().to_string();
        context.extend(named_values([
            ("always()", "true"),
            ("runner.temp", &temp),
            ("github.run_id", &self.env["GITHUB_RUN_ID"]),
            ("github.run_attempt", "1"),
            ("github.action_repository", "OWNER/multibeam"),
        ]));
        let action = root().display().to_string();
        self.env.extend(named_values([
            ("RUNNER_TEMP", &temp),
            ("GITHUB_ACTION_PATH", &action),
            ("GITHUB_WORKFLOW", "w"),
        ]));
        self.env.extend(named_values([
            ("RUNNER_OS", "Linux"),
            ("RUNNER_ARCH", "X64"),
            ("GITHUB_STEP_SUMMARY", "summary.md"),
        ]));
        self.env
            .extend(named_values([("GITHUB_OUTPUT", "temp/output"), ("GITHUB_PATH", "temp/path")]));
        self.steps(&job["steps"], &mut context)
    }

    /// Runs a script in the workspace, and returns whether it has passed.
    pub(crate) fn shell(&mut self, script: &str, env: &NamedValues) -> bool {
        let added = fs::read_to_string(self.workspace().join("temp/path")).unwrap_or_default();
        let mut bash =
            self.scratch.multibeam_at(Path::new("bash"), ["-eo", "pipefail", "-c", script]);
        bash.current_dir(self.workspace()).envs(&self.env).envs(env);
        bash.env("PATH", added.replace('\n', ":") + &self.env["PATH"]);
        let output = Program::start(bash).wait();
        self.log += &format!("{}{}", output.stdout, output.stderr);
        output.code() == 0
    }

    fn steps(&mut self, steps: &Value, context: &mut NamedValues) -> bool {
        let mut has_passed = true;
        for step in steps.as_array().unwrap() {
            let condition = step["if"].as_str().unwrap_or("'true'");
            if !(has_passed || condition.contains("always()"))
                || evaluate(condition, context) != "true"
            {
                continue;
            }
            let (passed, outputs) = self.step(step, context);
            let id = step["id"].as_str().unwrap_or_default();
            context.extend(
                outputs
                    .into_iter()
                    .map(|(name, value)| (format!("steps.{id}.outputs.{name}"), value)),
            );
            has_passed &= passed || step["continue-on-error"] == true;
        }
        has_passed
    }

    fn step(&mut self, step: &Value, context: &NamedValues) -> (bool, NamedValues) {
        if let Some(script) = step["run"].as_str() {
            assert!(
                !script.contains("${{"),
                "a shell would read what the expression gives: {script}"
            );
            let output = self.workspace().join("temp/output");
            fs::write(&output, "").unwrap();
            let passed = self.shell(script, &expand(&step["env"], context));
            let output = fs::read_to_string(output).unwrap();
            let outputs = output.lines().map(|line| line.split_once('=').unwrap());
            return (
                passed,
                outputs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect(),
            );
        }
        let with = expand(&step["with"], context);
        let path = self.workspace().join(with.get("path").map_or("", String::as_str));
        let (caches, artifacts) =
            (self.scratch.path().join("caches"), self.scratch.path().join("artifacts"));
        match step["uses"].as_str().unwrap().split('@').next().unwrap() {
            "OWNER/multibeam" => return self.action(with, context.clone()),
            "actions/checkout" => {
                copy(&self.scratch.path().join("repository"), &self.workspace(), true);
            }
            "actions/cache/save" => {
                if !self.caches.contains(&with["key"])
                    && copy(&path, &caches.join(&with["key"]), true)
                {
                    self.caches.push(with["key"].clone());
                }
            }
            "actions/cache/restore" => {
                let newest =
                    |name: &str| self.caches.iter().rfind(|key| key.starts_with(&with[name]));
                if let Some(key) = newest("key").or_else(|| newest("restore-keys")) {
                    copy(&caches.join(key), &path, true);
                    let hit = (*key == with["key"]).to_string();
                    return (true, named_values([("cache-hit", &hit), ("cache-matched-key", key)]));
                }
            }
            "actions/upload-artifact" => {
                let include_hidden =
                    with.get("include-hidden-files").is_some_and(|value| value == "true");
                let to = artifacts.join(&with["name"]);
                let to = if path.is_file() { to.join(path.file_name().unwrap()) } else { to };
                copy(&path, &to, include_hidden);
                let refused =
                    Command::new("find").arg(&to).args(["-name", "*[\":<>|*?\r\n]*"]).output();
                assert_eq!(String::from_utf8_lossy(&refused.unwrap().stdout), "", "refused names");
            }
            "actions/download-artifact" => {
                let all = fs::read_dir(&artifacts).into_iter().flatten();
                for name in all.map(|entry| entry.unwrap().file_name()) {
                    if name.to_string_lossy().starts_with(with["pattern"].trim_end_matches('*')) {
                        let is_merged = with.contains_key("merge-multiple");
                        let to = if is_merged { path.clone() } else { path.join(&name) };
                        copy(&artifacts.join(&name), &to, true);
                    }
                }
            }
            other => panic!("unknown: {other}"),
        }
        (true, NamedValues::new())
    }

    fn action(&mut self, mut with: NamedValues, mut context: NamedValues) -> (bool, NamedValues) {
        let action = yaml("action.yml");
        with.insert("releases".to_owned(), self.env["TEST_RELEASES"].clone());
        for (name, input) in action["inputs"].as_object().unwrap() {
            let value =
                with.remove(name).unwrap_or_else(|| input["default"].as_str().unwrap().to_owned());
            context.insert(format!("inputs.{name}"), value);
        }
        assert_eq!(with, NamedValues::new(), "unknown inputs");
        let passed = self.steps(&action["runs"]["steps"], &mut context);
        let outputs = action["outputs"].as_object().unwrap().iter();
        (
            passed,
            outputs
                .map(|(name, output)| (name.clone(), expand(output, &context)["value"].clone()))
                .collect(),
        )
    }
}

/// Runs a command that prepares a test.
pub(crate) fn prepare(directory: &Path, script: &str) {
    assert!(
        Command::new("sh").args(["-ec", script]).current_dir(directory).status().unwrap().success(),
        "{script}"
    );
}
