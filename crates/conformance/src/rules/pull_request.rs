//! Rules for the pull request of a conformance submission: its title, files, and commits.

use std::collections::BTreeSet;

use super::context::RuleContext;
use super::outcome::{Finding, OutcomeSink};
use super::table::Rule;
use crate::MinorRelease;

/// The CNCF's bot ignores pull requests whose title lacks this phrase. Case does not matter.
const TITLE_PHRASE: &str = "conformance results for";

pub(super) fn check(context: &RuleContext<'_>, sink: &mut OutcomeSink) {
    check_title(context, sink);
    check_single_product(context, sink);
    match context.request.pull_request.commits {
        None => {
            let reason = context.skip_reason("the number of commits was not given");
            sink.mark_not_checked(&[Rule::PrOneCommit], reason);
        }
        Some(commits) => sink.check(Rule::PrOneCommit, |findings| {
            if commits != 1 {
                findings.push(Finding::general(format!("{commits} commits, expected one")));
            }
        }),
    }
}

fn check_title(context: &RuleContext<'_>, sink: &mut OutcomeSink) {
    let content_rules = [Rule::PrTitleFormat, Rule::PrTitleVersion];
    let Some(title) = context.request.pull_request.title.as_deref() else {
        let reason = context.skip_reason("no pull request title was given");
        sink.mark_not_checked(&[Rule::PrTitle], reason);
        return sink.mark_not_checked(&content_rules, reason);
    };
    sink.check(Rule::PrTitle, |findings| {
        if title.is_empty() {
            findings.push(Finding::general("the title is empty"));
        }
    });
    if title.is_empty() {
        return sink.mark_not_checked(&content_rules, "the title is empty");
    }
    let title_release = release_in_title(title);
    sink.check(Rule::PrTitleFormat, |findings| {
        if title_release.is_none() {
            let message = format!("the title {title:?} does not name a release and a product");
            findings.push(Finding::general(message));
        }
        if !title.to_lowercase().contains(TITLE_PHRASE) {
            let message = format!(
                "the title {title:?} does not say \"Conformance results for\", so the bot ignores it"
            );
            findings.push(Finding::general(message));
        }
    });
    match (title_release, context.claimed_minor()) {
        (None, _) => {
            sink.mark_not_checked(&content_rules[1..], "the title does not name a release")
        }
        (_, None) => sink.mark_not_checked(&content_rules[1..], "the claimed release is unknown"),
        (Some(title_release), Some(claimed)) => sink.check(Rule::PrTitleVersion, |findings| {
            if title_release != claimed {
                let message =
                    format!("the title says {title_release}, but the directory {claimed}");
                findings.push(Finding::general(message));
            }
        }),
    }
}

/// Finds the release in a title like the bot's regex `(.*) (v1.[0-9]{2})[ /](.*)`: the last `v1.NN` with a space before
/// it, and a space or slash after it.
fn release_in_title(title: &str) -> Option<MinorRelease> {
    let six_bytes_after = |at: usize| title.get(at + 1..at + 7);
    title.match_indices(' ').rev().find_map(|(at, _)| {
        let (release, separator) = six_bytes_after(at)?.split_at_checked(5)?;
        matches!(separator, " " | "/").then(|| MinorRelease::of_directory(release))?
    })
}

/// Checks that the pull request changes files in only one directory.
fn check_single_product(context: &RuleContext<'_>, sink: &mut OutcomeSink) {
    let Some(files) = &context.request.pull_request.files else {
        let reason = context.skip_reason("the list of changed files was not given");
        return sink.mark_not_checked(&[Rule::PrOneProduct], reason);
    };
    sink.check(Rule::PrOneProduct, |findings| {
        let directory =
            |file: &String| file.rsplit_once('/').map_or(".", |(dir, _)| dir).to_owned();
        let directories: BTreeSet<String> = files.iter().map(directory).collect();
        if directories.is_empty() {
            let message = "it changes no files, expected those of one directory vX.Y/PRODUCT";
            findings.push(Finding::general(message));
        } else if directories.len() > 1 {
            let list: Vec<String> = directories.into_iter().collect();
            let message = format!("{} directories, expected one: {}", list.len(), list.join(", "));
            findings.push(Finding::general(message));
        }
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn titles_are_read_as_the_bot_reads_them() {
        let release = |title| release_in_title(title).map(|minor| minor.to_string());
        assert_eq!(release("Conformance results for v1.36/cool").as_deref(), Some("v1.36"));
        assert_eq!(release("Conformance results for v1.36 cool").as_deref(), Some("v1.36"));
        assert_eq!(release("a v1.35/b v1.36/").as_deref(), Some("v1.36"));
        for title in
            ["v1.36/cool", "results for v1.36", "results for v1.9/x", "for v1.36.1/x", "é v"]
        {
            assert_eq!(release(title), None, "{title}");
        }
    }
}
