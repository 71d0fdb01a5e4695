//! Parses the user agent of an API request to identify the test that sent it.
//!
//! Kubernetes' test framework appends the text of the running spec: `e2e.test/v1.36.2 (linux/amd64) … -- TEXT`.

/// Separates the client from the spec text. It can also occur within the text, so only the first one counts.
const SPEC_SEPARATOR: &str = " -- ";

/// The user agent prefix of Kubernetes' suite.
const SUITE_PREFIX: &str = "e2e.test";

/// Precedes the *mark*: an ID that Multibeam appends to the program name of each suite process, as in
/// `e2e.test.mb-MARK/v1.36.2`.
const MARK_SEPARATOR: &str = ".mb-";

/// The tag of conformance tests.
const CONFORMANCE: &str = "[Conformance]";

/// Whether a suite sent the request itself.
pub(crate) fn is_suite_agent(agent: &str) -> bool {
    agent.starts_with(SUITE_PREFIX)
        || agent.contains(SPEC_SEPARATOR)
        || process_mark(agent).is_some()
}

/// The mark of the suite process that sent the request.
pub(crate) fn process_mark(agent: &str) -> Option<&str> {
    agent.split('/').next()?.rsplit_once(MARK_SEPARATOR).map(|(_, mark)| mark)
}

/// The text of the spec that sent the request. Suites also send requests outside of specs.
pub(crate) fn spec_in_agent(agent: &str) -> Option<&str> {
    agent.split_once(SPEC_SEPARATOR).map(|(_, text)| text.trim()).filter(|text| !text.is_empty())
}

/// Whether a spec is a conformance test.
pub(crate) fn is_conformance(spec: &str) -> bool {
    spec.contains(CONFORMANCE)
}

/// The minimum weight that [`weighted_version`] returns for a control plane component.
pub(crate) const CONTROL_PLANE_WEIGHT: u8 = 2;

/// The version in a user agent, such as `v1.36.2`, with a weight for how reliably it indicates the API server's
/// release. Control plane components weigh most, because they run the server's release. The test suite weighs less,
/// because it occasionally has another.
pub(crate) fn weighted_version(agent: &str) -> Option<(u8, &str)> {
    let (program, rest) = agent.split_once('/')?;
    let weight = match program {
        "kube-apiserver" => 3,
        "kube-controller-manager" | "kube-scheduler" => CONTROL_PLANE_WEIGHT,
        program if program.starts_with(SUITE_PREFIX) => 1,
        _ => return None,
    };
    let version = rest.split(' ').next()?;
    version.starts_with("v1.").then_some((weight, version))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_text_of_a_spec_may_contain_dashes() {
        let agent = "e2e.test.mb-1-1-1/v1.36.2 (linux/amd64) kubernetes/98b3519 -- [sig-cli] Kubectl client \
                     Proxy server should support --unix-socket=/path -- x [Conformance]";
        let text = "[sig-cli] Kubectl client Proxy server should support --unix-socket=/path -- x [Conformance]";
        assert_eq!(spec_in_agent(agent), Some(text));
        assert!(is_suite_agent(agent) && is_conformance(text));
        assert_eq!(weighted_version(agent), Some((1, "v1.36.2")));
    }

    #[test]
    fn other_programs_have_no_spec() {
        for agent in ["", "kubectl/v1.36.2 (linux/amd64) kubernetes/98b3519", "curl/7.88.1"] {
            assert_eq!(
                (is_suite_agent(agent), spec_in_agent(agent), weighted_version(agent)),
                (false, None, None),
                "{agent}"
            );
        }
        let outside = "e2e.test/v1.36.2 (linux/amd64) kubernetes/98b3519";
        assert_eq!((is_suite_agent(outside), spec_in_agent(outside)), (true, None));
        assert_eq!(weighted_version("kube-apiserver/v1.36.2 (x) y"), Some((3, "v1.36.2")));
        assert_eq!(weighted_version("kube-scheduler/$Format"), None);
    }
}
