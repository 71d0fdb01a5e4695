//! The part of a submission's README that says where to get the programs, and how to repeat the run with each.

use std::fmt::Write as _;

use multibeam_model::run::stored::is_worker_variable;
use multibeam_model::secrets::REDACTED;
use multibeam_run_format::run_json::SuiteJson;
use multibeam_text::markdown::{code, code_block};
use multibeam_text::release::Tag;

use super::ReadmeInputs;
use crate::commands::{ImageRun, conformance_image, suite_command};
use crate::run_file::{KUBECTL_PATH_FLAG, flag_values, render_run_file, with_portable_paths};

/// The URL of the repository that has released this build. The release workflow sets it. The remote of a clone is no
/// substitute, because it may be private, or contain a password.
const REPOSITORY: Option<&str> = option_env!("MULTIBEAM_REPOSITORY");

pub(super) fn write_run_instructions(
    out: &mut String,
    inputs: &ReadmeInputs<'_>,
    suite: &SuiteJson,
    is_official: bool,
) {
    let suite = &with_portable_paths(suite);
    let _ = writeln!(
        out,
        "## The run\n\n{}\n\nPut `e2e.test` and {} into an empty directory, with any other file \
         that the suite's arguments name. Some specs call `kubectl`, which must be {}. Then run \
         the tests there in one of the following ways.\n",
        suite_origin(suite, is_official),
        match inputs.submission.target.clusters.len() {
            1 => "the cluster's kubeconfig (`cluster-1.kubeconfig`)".to_owned(),
            n => format!("the kubeconfigs of {n} such clusters (`cluster-1.kubeconfig` and so on)"),
        },
        match flag_values(suite, KUBECTL_PATH_FLAG).last() {
            Some(path) => format!("at {}", code(path)),
            None => "on the `PATH`".to_owned(),
        }
    );
    write_hidden_values(out, suite);
    write_with_multibeam(out, inputs, suite);
    let _ = writeln!(
        out,
        "### With the suite alone\n\nTo run the same specs without Multibeam, one after the other, \
         start the suite like this. It writes `e2e.log` and `junit_01.xml`.\n\n{}",
        code_block("console", &suite_command(&suite.arguments))
    );
    write_with_other_tools(out, suite, is_official);
}

/// Describes who built the suite, as far as known, and where to get it.
fn suite_origin(suite: &SuiteJson, is_official: bool) -> String {
    let version = suite.version.as_deref().unwrap_or("unknown");
    let formatted_version = code(version);
    let Some(tag) = Tag::parse_exact(version) else {
        return format!(
            "The suite is a custom build of `e2e.test`, with the version {formatted_version}. It is not a \
             binary that Kubernetes has released, so it has to be obtained from the vendor. Its \
             SHA-256 is given below."
        );
    };
    if is_official {
        format!(
            "The suite is the unmodified `e2e.test` of Kubernetes {formatted_version}. It and `kubectl` are in \
             `/usr/local/bin` of the image `{}`.",
            conformance_image(tag)
        )
    } else {
        format!(
            "The suite is an `e2e.test` that reports the version {formatted_version}. This run has no record of \
             who built it. Its SHA-256 is given below, for comparison with the binary that \
             Kubernetes publishes for that release: for amd64, `kubernetes/test/bin/e2e.test` in \
             <https://dl.k8s.io/{tag}/kubernetes-test-linux-amd64.tar.gz>."
        )
    }
}

/// Says where to get Multibeam, if it was released by `repository`.
fn multibeam_origin(repository: Option<&str>) -> String {
    match repository {
        Some(url) => format!(
            "Multibeam's source is at <{url}>, and its binaries are at <{url}/releases>."
        ),
        None => "Multibeam is open source, under the Apache License 2.0. This submission was made \
            with a build that has no record of where its source is published, so ask the vendor for \
            it, at the address in `PRODUCT.yaml`. To install it, run \
            `cargo install --locked --path crates/cli` in the source directory."
            .to_owned(),
    }
}

/// Says which values the reader has to supply, because they may be secrets.
fn write_hidden_values(out: &mut String, suite: &SuiteJson) {
    if suite.arguments.iter().any(|argument| argument.contains(REDACTED)) {
        let _ = writeln!(out, "Replace {} with your own value.\n", code(REDACTED));
    }
    let names = suite.environment.iter().filter(|name| !is_worker_variable(name));
    let names: Vec<String> = names.map(|name| code(name)).collect();
    let (variables, values) = match names.len() {
        0 => return,
        1 => ("variable", "Its value is"),
        _ => ("variables", "Their values are"),
    };
    let _ = writeln!(
        out,
        "The suite also had the environment {variables} {}. {values} not shown here and must be \
         set: in `suite.env` of the run file, in the shell for the suite alone, or with Sonobuoy's \
         `--plugin-env=e2e.NAME=VALUE`. Hydrophone has no such flag.\n",
        names.join(", ")
    );
}

fn write_with_multibeam(out: &mut String, inputs: &ReadmeInputs<'_>, suite: &SuiteJson) {
    let run_file = render_run_file(inputs.run, inputs.submission.target, suite);
    let mode = inputs.run.mode.as_ref().map(|mode| format!(" --mode {}", mode.name));
    let command = format!("multibeam run -f run.yaml{}", mode.unwrap_or_default());
    let _ = writeln!(
        out,
        "### With Multibeam\n\nMultibeam starts the suite as the parallel processes of a Ginkgo \
         run on one cluster, called a session, and distributes the specs among them. It gives a \
         serial spec its cluster to itself. It merges the reports of all sessions into one \
         `e2e.log` and one `junit_01.xml`.\n\n{}\n\nSave this as `run.yaml`:\n\n{}\n{}",
        multibeam_origin(REPOSITORY),
        code_block("yaml", &run_file),
        code_block("console", &command)
    );
}

fn write_with_other_tools(out: &mut String, suite: &SuiteJson, is_official: bool) {
    let release =
        if is_official { suite.version.as_deref().and_then(Tag::parse_exact) } else { None };
    let run = ImageRun::new(&suite.arguments, release);
    out.push_str(
        "### With Sonobuoy or Hydrophone\n\nThese tools run Kubernetes' conformance image in a pod, \
         so they need neither `e2e.test` nor `kubectl`.",
    );
    if release.is_none() {
        out.push_str(
            " They choose the image by the cluster's version, and its suite may differ from this run's.",
        );
    }
    if !run.extra_arguments.is_empty() {
        out.push_str(" If an argument names a file, the suite looks for it in that pod.");
    }
    for argument in &run.omitted_arguments {
        let _ = write!(out, " {} is left out, because it has a space.", code(argument));
    }
    let _ = writeln!(
        out,
        "\n\n[Sonobuoy](https://github.com/vmware-tanzu/sonobuoy) leaves `e2e.log` and `junit_01.xml` \
         in `sonobuoy-results/plugins/e2e/results/global`:\n\n{}\n\
         [Hydrophone](https://github.com/kubernetes-sigs/hydrophone) leaves them in the working \
         directory:\n\n{}",
        code_block("console", &run.sonobuoy_commands()),
        code_block("console", &run.hydrophone_command())
    );
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_released_build_gives_an_address_for_multibeam() {
        let released = multibeam_origin(Some("https://git.example/a/b"));
        assert!(released.contains("<https://git.example/a/b/releases>"), "{released}");
        let built = multibeam_origin(None);
        assert!(built.contains("ask the vendor") && !built.contains("://"), "{built}");
    }
}
