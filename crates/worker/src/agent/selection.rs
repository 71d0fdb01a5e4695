//! Discovers the specs that a suite's filters and names select.

use multibeam_ginkgo::argv::SuiteOptions;
use multibeam_ginkgo::catalog::{KUBERNETES_SUITE, MOVED_TAGS, NamedSelection};
use multibeam_ginkgo::terms::is_pasted_name;
use multibeam_model::run::SuiteSpec;
use multibeam_text::HintedText;

use super::host::loader_error;
use super::prepare::{UnusableSuite, suite_redactor};
use crate::discover::{
    DiscoverError, DiscoverOptions, Discovery, discover_or_reuse, file_contains_strings,
    share_with_workers,
};
use crate::suite::process::GuardProgram;

/// Who discovers a suite.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Caller {
    /// The process that is about to start a run. Its workers reuse the result.
    Client,
    Worker,
}

/// Discovers a suite. Also returns the options that select its specs, in which the names have become patterns.
pub(super) async fn discover_named(
    guard: &GuardProgram,
    suite: &SuiteSpec,
    request: &DiscoverOptions,
    caller: Caller,
) -> Result<(Discovery, SuiteOptions), UnusableSuite> {
    let refusal = |message| UnusableSuite { message, selects_nothing: true };
    let mut request = request.clone();
    request.options = NamedSelection::listing_options(&request.options, &suite.names);
    let listed = discover(guard, suite, &request, caller).await?;
    if suite.names.is_empty() {
        return Ok((listed, request.options));
    }
    let selection =
        NamedSelection::new(&listed.catalog, &request.options, &suite.names).map_err(refusal)?;
    if selection.options == request.options {
        return Ok((listed, request.options));
    }
    request.options.clone_from(&selection.options);
    let discovery = discover(guard, suite, &request, caller).await?;
    selection.verify(&discovery.catalog).map_err(refusal)?;
    Ok((discovery, request.options))
}

async fn discover(
    guard: &GuardProgram,
    suite: &SuiteSpec,
    request: &DiscoverOptions,
    caller: Caller,
) -> Result<Discovery, UnusableSuite> {
    match discover_or_reuse(guard, request, caller == Caller::Worker).await {
        Ok(discovery) => {
            if caller == Caller::Client {
                share_with_workers(&discovery);
            }
            Ok(discovery)
        }
        Err(error) => Err(explain(suite, request, &error).await),
    }
}

/// Words a discovery error for the user.
async fn explain(
    suite: &SuiteSpec,
    request: &DiscoverOptions,
    error: &DiscoverError,
) -> UnusableSuite {
    let HintedText { text, mut hint } =
        loader_error(suite, &request.suite).unwrap_or_else(|| HintedText::of(error));
    let selects_nothing = matches!(error, DiscoverError::NothingSelected { .. });
    if selects_nothing {
        hint = hint_for_focus(suite, request).await.or(hint);
    }
    let redactor = suite_redactor(suite);
    let redact = |text: String| redactor.redact(&text).into_owned();
    UnusableSuite {
        message: HintedText { text: redact(text), hint: hint.map(redact) },
        selects_nothing,
    }
}

/// The likely reason why a focus selects nothing.
async fn hint_for_focus(suite: &SuiteSpec, request: &DiscoverOptions) -> Option<String> {
    if suite.focus.iter().any(|pattern| is_pasted_name(pattern)) {
        return Some(
            "a focus is a regular expression; for the name of a spec, use --spec".to_owned(),
        );
    }
    let has_several_tags = suite.focus.iter().any(|pattern| pattern.matches(r"\[").count() > 1);
    if has_several_tags && file_contains_strings(&request.suite, [KUBERNETES_SUITE]).await == [true]
    {
        return Some(format!("check focus, skip, and label filter; {MOVED_TAGS}"));
    }
    None
}
