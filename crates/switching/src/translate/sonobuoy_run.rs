//! Translates the flags of `sonobuoy run` into a command line of `multibeam run`.

use std::path::Path;
use std::time::Duration;

use multibeam_ginkgo::argv::quote_meta;
use multibeam_images::release_of;
use multibeam_runner::suites::repo_list::{LIST, REPO};
use multibeam_runner::{Error, Mode};

use super::e2e::{E2e, FOCUS, PARALLEL, PROVIDER, SKIP, name_of};
use super::flags::{Flags, expected, refused};
use crate::native::{Native, without_login};
use crate::request::{Action, Place, Wait};

/// The value of a `--wait` that stands alone.
pub(super) const USUAL: &str = "usual";

/// How many minutes a `--wait` without a value waits for a run.
pub(super) const DAY: u32 = 24 * 60;

/// Stands for `--timeout 0`, which is no limit.
const MONTH: &str = "720h";

/// The plugins that Sonobuoy has built in.
const E2E: &str = "e2e";
const JOURNALS: &str = "systemd-logs";

/// Flags about Sonobuoy's own pod and its checks.
const WITHOUT_EFFECT: [&str; 11] = [
    "aggregator-node-selector",
    "dns-namespace",
    "dns-pod-labels",
    "force-image-pull-policy",
    "image-pull-policy",
    "namespace-psa-enforce-level",
    "rbac",
    "security-context-mode",
    "show-default-podspec",
    "skip-preflight",
    "sonobuoy-image",
];

/// Flags that only set a variable of the plugin e2e.
const VARIABLES: [(&str, &str); 6] = [
    ("e2e-focus", FOCUS),
    ("e2e-skip", SKIP),
    ("e2e-parallel", PARALLEL),
    ("e2e-repo-config", LIST),
    ("e2e-repo", REPO),
    ("ssh-user", "KUBE_SSH_USER"),
];

pub(super) fn run(
    flags: &mut Flags,
    place: &Place,
    here: &Path,
    failed: impl Fn(&Path) -> Result<Vec<String>, Error>,
) -> Result<Action, Error> {
    flags.refuse("file", "give `run` the flags that `gen` got")?;
    flags.refuse("config", "use flags, or a run file with `multibeam run -f`")?;
    let mut plugins = flags.values("plugin");
    let is_all = plugins.is_empty();
    let mut has =
        |name: &str| plugins.extract_if(.., |plugin| plugin == name).count() > 0 || is_all;
    let (has_e2e, has_journals) = (has(E2E), has(JOURNALS));
    check_plugins(flags, &plugins)?;

    let mut images = (flags.value("kube-conformance-image"), flags.value("systemd-logs-image"));
    for value in flags.values("plugin-image") {
        match value.split_once(':') {
            Some((E2E, image)) => images.0 = Some(image.to_owned()),
            Some((JOURNALS, image)) => images.1 = Some(image.to_owned()),
            _ => {
                let hint = "name the image in the plugin's file";
                return Err(refused(&format!("--plugin-image {value}"), hint));
            }
        }
    }
    let (mut e2e, of_plugins) = variables(flags, here, failed)?;
    (e2e.release, e2e.image) = (release(flags)?, images.0);
    let (timeout, wait) = (flags.number("timeout")?, wait(flags, DAY)?);
    let timeout =
        timeout.map(|seconds| if seconds > 0 { format!("{seconds}s") } else { MONTH.to_owned() });
    flags.have_no_effect(&WITHOUT_EFFECT);

    let mut native = if has_e2e {
        // The default of the image. That of the suite is `skeleton`.
        e2e.env.entry(PROVIDER.to_owned()).or_insert_with(|| "local".to_owned());
        e2e.native(flags)?
    } else {
        without_e2e(e2e, flags)?
    };
    place.name_in(&mut native);
    if !has_e2e && plugins.is_empty() {
        let hint = "`multibeam doctor --snapshot DIR --journal-pod` collects the journals";
        return Err(refused("a run without tests", hint));
    }
    if has_e2e && !native.suite_args.iter().any(|arg| name_of(arg) == "ginkgo.timeout") {
        native.flag("timeout", &timeout);
    }
    native.flag("plugin-timeout", timeout.filter(|_| !plugins.is_empty()));
    native.flag("plugin", plugins);
    native.flag("plugin-env", of_plugins);
    native.words.push("--snapshot".to_owned());
    if has_journals {
        let image = images.1.map(|image| format!("={image}")).unwrap_or_default();
        native.words.push(format!("--journal-pod{image}"));
    }
    Ok(Action::Run { native, wait })
}

/// A run of the user's plugins alone.
fn without_e2e(mut e2e: E2e, flags: &mut Flags) -> Result<Native, Error> {
    let mut native = Native::new(&["run"]);
    // The list of registries says where the image of the sidecar is.
    native.env.extend(e2e.env.remove(LIST).map(|file| (LIST, file)));
    if !e2e.env.is_empty() || e2e.image.is_some() || e2e.mode != Mode::NonDisruptiveConformance {
        let hint = "set them in the plugin's file";
        return Err(refused("settings of e2e without `--plugin e2e`", hint));
    }
    if e2e.release.is_some() {
        flags.notes.push(
            "--kubernetes-version has no effect on plugins: they get the version of the cluster"
                .to_owned(),
        );
    }
    Ok(native)
}

/// Refuses what would give the user's plugins other names or rights than Sonobuoy does.
fn check_plugins(flags: &mut Flags, plugins: &[String]) -> Result<(), Error> {
    let is_renamed = |path: &String| path.rsplit('/').next().is_some_and(|name| name.contains('@'));
    if let Some(renamed) = plugins.iter().map(|plugin| without_login(plugin)).find(is_renamed) {
        let hint = "change `plugin-name` in a copy of the file";
        return Err(refused(&format!("--plugin {renamed}"), hint));
    }
    let hint = "Multibeam works with the rights of your kubeconfig";
    if let Some(fewer) = flags
        .value("aggregator-permissions")
        .filter(|rights| !rights.eq_ignore_ascii_case("clusterAdmin"))
    {
        return Err(refused(&format!("--aggregator-permissions {fewer}"), hint));
    }
    let of_account = ["service-account-name", "existing-service-account"];
    if !plugins.is_empty() {
        of_account.iter().try_for_each(|flag| flags.refuse(flag, hint))?;
    }
    flags.have_no_effect(&of_account);
    Ok(())
}

/// The settings of the plugin e2e, and the variables of the user's plugins. As in Sonobuoy, the later flag counts.
fn variables(
    flags: &mut Flags,
    here: &Path,
    failed: impl Fn(&Path) -> Result<Vec<String>, Error>,
) -> Result<(E2e, Vec<String>), Error> {
    for (one, other) in [
        ("mode", "e2e-focus"),
        ("mode", "e2e-skip"),
        ("mode", "rerun-failed"),
        ("e2e-repo-config", "e2e-repo"),
    ] {
        if flags.has(one) && flags.has(other) {
            return Err(Error::input(format!("expected either --{one} or --{other}")));
        }
    }
    let (mut e2e, mut of_plugins) = (E2e::new(Mode::NonDisruptiveConformance), Vec::new());
    let names = [&VARIABLES.map(|(flag, _)| flag)[..], &["mode", "plugin-env", "rerun-failed"]];
    for (flag, value) in flags.take_all(&names.concat()) {
        match flag.as_str() {
            "mode" => {
                let mode =
                    Mode::ALL.into_iter().find(|mode| mode.name().eq_ignore_ascii_case(&value));
                let known = Mode::ALL.map(Mode::name).join(", ");
                e2e.mode =
                    mode.ok_or_else(|| expected(&format!("one of {known}"), "mode", &value))?;
                e2e.env.retain(|name, _| ![FOCUS, SKIP, PARALLEL].contains(&name.as_str()));
            }
            "rerun-failed" => {
                let specs = failed(Path::new(&value))?;
                if specs.is_empty() {
                    return Err(Error::input(format!("no spec has failed in {value}")));
                }
                let patterns = Vec::from_iter(specs.iter().map(|spec| quote_meta(spec) + "$"));
                e2e.set(FOCUS, patterns.join("|"));
                e2e.set(SKIP, "");
            }
            "plugin-env" => {
                let (key, content) = value.split_once('=').unwrap_or((&value, ""));
                match key.split_once('.') {
                    Some((E2E, name)) => e2e.set(name, content),
                    Some((JOURNALS | "sonobuoy", _)) => flags.has_no_effect(key.to_owned()),
                    Some(_) => of_plugins.push(format!("{key}={content}")),
                    None => return Err(expected("PLUGIN.NAME=VALUE", "plugin-env", key)),
                }
            }
            _ => {
                let variables = VARIABLES.iter().filter(|(name, _)| *name == flag);
                variables.for_each(|(_, variable)| e2e.set(variable, &value));
            }
        }
    }
    // The suite has another working directory.
    let mut file = |flag| flags.value(flag).map(|path| here.join(path).display().to_string());
    e2e.env.extend(file("ssh-key").map(|key| ("KUBE_SSH_KEY_PATH".to_owned(), key)));
    let logins = file("e2e-docker-config-file");
    e2e.suite_args.extend(logins.map(|path| format!("--e2e-docker-config-file={path}")));
    Ok((e2e, of_plugins))
}

/// The release that the flags name; `None` for that of the cluster.
pub(super) fn release(flags: &mut Flags) -> Result<Option<String>, Error> {
    let older = flags.value("kube-conformance-image-version");
    match flags.value("kubernetes-version").or(older).as_deref() {
        None | Some("auto" | "ignore") => Ok(None),
        Some("latest") => Err(refused(
            "--kubernetes-version latest",
            "name the image with --kube-conformance-image",
        )),
        Some(version) => match release_of(version) {
            None => Err(expected("a version such as v1.36.2", "kubernetes-version", version)),
            release => Ok(release),
        },
    }
}

/// Takes `--wait` and `--wait-output`. `usual` is how many minutes a `--wait` without a value waits.
pub(super) fn wait(flags: &mut Flags, usual: u32) -> Result<Option<Wait>, Error> {
    let is_silent =
        flags.value("wait-output").is_some_and(|output| output.eq_ignore_ascii_case("silent"));
    let minutes = match flags.value("wait").as_deref() {
        None => 0,
        Some(USUAL) => usual,
        Some(text) => text.parse().map_err(|_| expected("a number", "wait", text))?,
    };
    let limit = Duration::from_secs(60) * minutes;
    Ok((minutes > 0).then_some(Wait { limit, is_silent, output_dir: None }))
}
