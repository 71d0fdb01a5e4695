//! Regular expressions that classify the failure messages and the names of specs.

use std::sync::LazyLock;

use regex::Regex;

use crate::compile_regex;

/// A pattern for admission rejections, including the name of the rejecting policy or webhook.
pub(crate) const ADMISSION_REJECTION_PATTERN: &str = r#"violates PodSecurity|admission webhook "[^"]+" denied the request|(?:exceeded|failed) quota|unable to validate against any|ValidatingAdmissionPolicy '[^']+' with binding"#;

/// A pattern for the names of specs that provoke admission rejections on purpose. It does not match a rejection
/// message.
pub(crate) const ADMISSION_SPEC_PATTERN: &str = r"(?:^|\] )(?:AdmissionWebhook|\w+AdmissionPolicy|ResourceQuota) [^']|should surface a failure condition";

/// Matches failure messages that indicate a timeout.
pub(crate) static TIMEOUT_MESSAGE: LazyLock<Regex> = LazyLock::new(|| {
    compile_regex(
        r"(?i)timed out|timeout|deadline|wait|gave up|pending|not (?:running|ready|available|started)|never became|failed to (?:start|run|become)",
    )
});
