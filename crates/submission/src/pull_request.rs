//! Generates the title and body of the pull request for a CNCF conformance submission.

use std::fmt::Write as _;

use multibeam_conformance::rules::Status;
use multibeam_conformance::{Verdict, VerificationReport};
use multibeam_text::markdown::code;

use crate::SUBMISSION_FILES;
use crate::plan::Submission;

/// How many findings are listed per rule.
const MAX_FINDINGS_SHOWN: usize = 5;

/// The title that the CNCF's bot expects.
pub fn title(submission: &Submission<'_>) -> String {
    format!("Conformance results for {}", submission.directory())
}

/// The paths that the pull request adds.
pub fn files(submission: &Submission<'_>) -> Vec<String> {
    SUBMISSION_FILES.iter().map(|name| format!("{}/{name}", submission.directory())).collect()
}

/// The body: the product, the verification result, and a checklist for the submitter.
pub fn body(submission: &Submission<'_>, verification: &VerificationReport) -> String {
    let product = &submission.product;
    let field = |name| code(product.field(name));
    let mut out = format!(
        "Conformance results of {} {} by {} for Kubernetes {}.\n\n",
        field("name"),
        field("version"),
        field("vendor"),
        submission.release
    );
    let passed = match verification.passed {
        Some(passed) => format!("{passed} of {} required tests passed", verification.required),
        None => "It is not known how many of the required tests passed".to_owned(),
    };
    let _ = writeln!(out, "{passed}. README.md says how to reproduce the results.\n");
    if verification.verdict != Verdict::Verified {
        write_problems(&mut out, verification);
    }
    out.push_str(
        "The submitter has to check:\n\n\
         - [ ] the vendor's participation form is signed and on file, and names this product\n\
         - [ ] README.md has the installation steps themselves, not only a link\n",
    );
    if product.field("product_logo_url").is_empty() {
        out.push_str(
            "- [ ] the CNCF has the logo (SVG, EPS, or AI): PRODUCT.yaml has no link to it\n",
        );
    } else {
        let logo = field("product_logo_url");
        let _ = writeln!(out, "- [ ] the logo {logo} shows the product's name");
    }
    if product.field("name").to_lowercase().contains("kubernetes") {
        let _ = writeln!(
            out,
            "- [ ] {} is on the form's list of product names with the word Kubernetes",
            field("name")
        );
    }
    if product.field("repo_url").is_empty() {
        out.push_str("- [ ] the product is not open source: PRODUCT.yaml has no `repo_url`\n");
    }
    out
}

/// Lists why the submission failed verification. Such a submission is written only with `--force`.
fn write_problems(out: &mut String, verification: &VerificationReport) {
    let _ = writeln!(out, "**`multibeam verify` says: {}.** Found:\n", verification.verdict);
    for outcome in &verification.outcomes {
        if let Status::CouldNotTell(reason) = &outcome.status {
            let _ = writeln!(out, "- {}: {}", code(outcome.rule.info().id), code(reason));
        }
    }
    for outcome in
        verification.outcomes.iter().filter(|outcome| outcome.affects_verdict(verification.strict))
    {
        let findings = outcome.findings();
        for finding in findings.iter().take(MAX_FINDINGS_SHOWN) {
            let _ = writeln!(out, "- {}: {}", code(outcome.rule.info().id), code(&finding.message));
        }
        if findings.len() > MAX_FINDINGS_SHOWN {
            let _ = writeln!(
                out,
                "- {}: {} more",
                code(outcome.rule.info().id),
                findings.len() - MAX_FINDINGS_SHOWN
            );
        }
    }
    out.push('\n');
}
