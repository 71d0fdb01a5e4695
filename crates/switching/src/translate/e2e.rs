//! Translates the conformance image's `E2E_*` variables into a `multibeam run` command line. Sonobuoy and Hydrophone
//! set these variables, and the image's entry point builds Ginkgo's command line from them.

use std::collections::BTreeMap;

use multibeam_ginkgo::argv::given::take_switch;
use multibeam_runner::{DRY_RUN_FLAGS, Mode};
use multibeam_support::error::Error;
use multibeam_text::release::upstream_release;
use multibeam_text::with_hint;

use super::flags::Flags;
use crate::native::{NativeCommand, REGISTRY_ENV};

pub(super) const FOCUS: &str = "E2E_FOCUS";
pub(super) const SKIP: &str = "E2E_SKIP";
pub(super) const PARALLEL: &str = "E2E_PARALLEL";
pub(super) const PROVIDER: &str = "E2E_PROVIDER";
pub(super) const DRY_RUN: &str = "E2E_DRYRUN";
pub(super) const EXTRA_ARGS: &str = "E2E_EXTRA_ARGS";
pub(super) const SEPARATOR: &str = "E2E_EXTRA_ARGS_SEP";

/// The value of [`PARALLEL`] that leaves the choice to Multibeam. The image takes it as false.
pub(super) const ANY_PARALLELISM: &str = "auto";

/// Variables that only the image's entry point uses.
const NO_EFFECT_VARIABLES: [&str; 4] =
    ["E2E_USE_GO_RUNNER", "E2E_VERBOSITY", "RESULTS_DIR", "KUBECONFIG"];

/// Suite flags whose values are paths or URLs inside Sonobuoy's or Hydrophone's pod. They have no effect here.
const POD_FLAGS: [&str; 3] = ["progress-report-url", "report-dir", "repo-root"];

/// Flags of Ginkgo that select specs.
const FILTERS: [&str; 5] = ["focus", "skip", "label-filter", "focus-file", "skip-file"];

/// How the conformance image would be run.
#[derive(Clone, Debug)]
pub(super) struct E2eSettings {
    /// The spec selection, unless the variables override it.
    pub(super) mode: Mode,
    pub(super) env: BTreeMap<String, String>,
    /// The Kubernetes release of the suite. Defaults to the cluster's release.
    pub(super) release: Option<String>,
    /// The registry with the image of that release, if it is not the official one.
    pub(super) registry: Option<String>,
    /// A custom image that replaces the official one.
    pub(super) image: Option<String>,
    pub(super) ginkgo_args: Vec<String>,
    pub(super) suite_args: Vec<String>,
}

/// The registry and release, if `image` is the official conformance image or a mirror of it.
pub(super) fn parse_conformance_image(image: &str) -> Option<(&str, String)> {
    let (registry, tag) = image.rsplit_once("/conformance:")?;
    let host = registry.split('/').next()?;
    let release = upstream_release(tag).filter(|release| release == tag)?;
    (host == "localhost" || host.contains(['.', ':'])).then_some((registry, release))
}

impl E2eSettings {
    pub(super) fn new(mode: Mode) -> Self {
        Self {
            mode,
            env: BTreeMap::new(),
            release: None,
            registry: None,
            image: None,
            ginkgo_args: Vec::new(),
            suite_args: Vec::new(),
        }
    }

    /// The focus and the skip, each as one expression.
    pub(super) fn filters(&self) -> [String; 2] {
        [(FOCUS, self.mode.focus()), (SKIP, self.mode.skip())]
            .map(|(name, of_mode)| self.env.get(name).cloned().unwrap_or_else(|| of_mode.join("|")))
    }

    pub(super) fn is_parallel(&self) -> bool {
        self.env.get(PARALLEL).is_some_and(|value| ["y", "Y", "true"].contains(&value.as_str()))
    }

    pub(super) fn set_env(&mut self, name: &str, value: impl Into<String>) {
        self.env.insert(name.to_owned(), value.into());
    }

    fn take_env(&mut self, name: &str) -> Option<String> {
        self.env.remove(name).filter(|value| !value.is_empty())
    }

    /// Builds the equivalent `multibeam run` command. Known variables become flags, Ginkgo's arguments become
    /// `--ginkgo.*` arguments of the suite, and other variables are passed with `--env`. Settings without effect are
    /// noted in `flags`.
    pub(super) fn into_command(mut self, flags: &mut Flags) -> Result<NativeCommand, Error> {
        let separator = self.take_env(SEPARATOR).unwrap_or_else(|| " ".to_owned());
        let mut split = |name| {
            let text = self.take_env(name).unwrap_or_default();
            text.split(&separator)
                .filter(|arg| !arg.is_empty())
                .map(str::to_owned)
                .collect::<Vec<_>>()
        };
        let ginkgo_args = split("E2E_EXTRA_GINKGO_ARGS");
        let suite_args = split(EXTRA_ARGS);
        let ginkgo_args =
            join_flag_values([std::mem::take(&mut self.ginkgo_args), ginkgo_args].concat());
        let suite_args =
            join_flag_values([std::mem::take(&mut self.suite_args), suite_args].concat());

        let is_parallel = self.is_parallel();
        let parallel = self.take_env(PARALLEL).filter(|value| value != ANY_PARALLELISM);
        let mut processes = match parallel {
            Some(other) if !is_parallel => {
                let is_number = other.parse::<u32>().is_ok_and(|number| number > 0);
                Some(if is_number { other } else { "1".to_owned() })
            }
            _ => None,
        };
        let mut args = Vec::new();
        if let Some(name) = self.take_env(PROVIDER) {
            args.push(format!("--provider={name}"));
        }
        for arg in &ginkgo_args {
            let arg = arg.trim_start_matches('-');
            match arg.split_once('=').unwrap_or((arg, "true")) {
                ("procs" | "nodes", number) => processes = Some(number.to_owned()),
                ("p", "true") => processes = None,
                ("p", _) => {}
                _ => args.push(format!("--ginkgo.{arg}")),
            }
        }
        for arg in suite_args {
            match flag_name(&arg) {
                name if POD_FLAGS.contains(&name) => flags.note_no_effect(format!("--{name}")),
                _ => args.push(arg),
            }
        }

        // A dry run is requested by a flag or by `E2E_DRYRUN`. As in the image, any non-empty value of that variable
        // counts as true.
        let has_dry_run_flag = take_switch(&mut args, &DRY_RUN_FLAGS) == Some(true);
        let is_dry_run = self.take_env(DRY_RUN).is_some() || has_dry_run_flag;
        if is_dry_run {
            args.push(format!("--{}", DRY_RUN_FLAGS[0]));
        }

        let mut command = NativeCommand::new(&["run"]);
        let is_filter = |arg: &String| {
            flag_name(arg).strip_prefix("ginkgo.").is_some_and(|name| FILTERS.contains(&name))
        };
        self.add_selection_flags(&mut command, is_parallel, args.iter().any(is_filter), flags);
        match self.image.take().as_deref().map(|image| (image, parse_conformance_image(image))) {
            None => {
                command.env.extend(self.registry.take().map(|registry| (REGISTRY_ENV, registry)));
                command.add_flag("suite", &self.release);
            }
            Some((_, Some((registry, release)))) => {
                // Set `MULTIBEAM_REGISTRY` instead of `--registry`, which would also change where the specs pull their
                // images from.
                command.env.push((REGISTRY_ENV, registry.to_owned()));
                command.add_flag("suite", [release]);
            }
            Some((image, None)) if is_dry_run => {
                return Err(Error::input(format!("a dry run cannot look into {image}")));
            }
            Some((image, None)) => {
                command.words.push("--in-cluster".to_owned());
                command.add_flag("pod-image", [image]);
            }
        }
        command.add_flag("processes", processes);
        for name in NO_EFFECT_VARIABLES.into_iter().filter(|name| self.env.remove(*name).is_some())
        {
            flags.note_no_effect(name.to_owned());
        }
        let non_empty_env = self.env.iter().filter(|(_, value)| !value.is_empty());
        command.add_flag("env", non_empty_env.map(|(name, value)| format!("{name}={value}")));
        Ok(NativeCommand { suite_args: args, ..command })
    }

    /// Adds the flags that select the same specs as the conformance image would. `has_filters` is true if the suite's
    /// arguments also filter specs.
    fn add_selection_flags(
        &mut self,
        command: &mut NativeCommand,
        is_parallel: bool,
        has_filters: bool,
        flags: &mut Flags,
    ) {
        let conformance_focus = Mode::CertifiedConformance.focus();
        let non_empty = |value: String| if value.is_empty() { Vec::new() } else { vec![value] };
        let focus = self.env.remove(FOCUS).map_or_else(|| self.mode.focus(), non_empty);
        let mut skip = self.env.remove(SKIP).map_or_else(|| self.mode.skip(), non_empty);
        // This is the image's default focus.
        let focus = if focus.is_empty() { conformance_focus } else { focus };
        if !has_filters && focus == self.mode.focus() && skip == self.mode.skip() {
            return command.add_flag("mode", [self.mode.name()]);
        }
        if is_parallel && skip.is_empty() {
            skip.push(r"\[Serial\]".to_owned());
            flags.notes.push(with_hint(
                format!("as in Sonobuoy, {PARALLEL} without a skip leaves out the serial specs"),
                "Multibeam needs no such flag",
            ));
        }
        command.add_flag("focus", focus);
        command.add_flag("skip", skip);
    }
}

/// The name of a flag, without dashes and value.
pub(super) fn flag_name(arg: &str) -> &str {
    arg.trim_start_matches('-').split('=').next().unwrap_or_default()
}

/// Rewrites `--flag value` as `--flag=value`. This is safe, because neither Ginkgo nor the suite gets positional
/// arguments.
fn join_flag_values(args: Vec<String>) -> Vec<String> {
    let mut flags: Vec<String> = Vec::new();
    for arg in args {
        match flags.last_mut() {
            Some(flag) if !arg.starts_with('-') && !flag.contains('=') => {
                *flag += &format!("={arg}")
            }
            _ => flags.push(arg),
        }
    }
    flags
}
