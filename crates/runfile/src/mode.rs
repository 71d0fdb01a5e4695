//! Spec selection presets, with the same names and specs as `sonobuoy run --mode`.
//!
//! The definitions come from Sonobuoy v0.57.5 (`cmd/sonobuoy/app/modes.go` of vmware-tanzu/sonobuoy). Sonobuoy's
//! parallelism settings are ignored: Multibeam runs specs in parallel where the suite allows it, and serial ones alone.

use std::fmt;

use serde::{Deserialize, Serialize};

/// Every conformance spec has this in its name.
const CONFORMANCE: &str = r"\[Conformance\]";

/// The tags and spec texts that `conformance-lite` skips, one per line.
const LITE_SKIPS: &str = include_str!("../data/conformance-lite.txt");

/// A preset that selects specs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Mode {
    /// All conformance specs, as CNCF certification requires.
    CertifiedConformance,
    /// The conformance specs that do not disturb other users of the cluster.
    NonDisruptiveConformance,
    /// The conformance specs that are not serial, slow, or disruptive.
    ConformanceLite,
    /// A single spec, which creates a pod and removes it.
    Quick,
}

impl Mode {
    /// All modes.
    pub const ALL: [Self; 4] = [
        Self::CertifiedConformance,
        Self::NonDisruptiveConformance,
        Self::ConformanceLite,
        Self::Quick,
    ];

    /// The mode's name.
    pub fn name(self) -> &'static str {
        match self {
            Self::CertifiedConformance => "certified-conformance",
            Self::NonDisruptiveConformance => "non-disruptive-conformance",
            Self::ConformanceLite => "conformance-lite",
            Self::Quick => "quick",
        }
    }

    /// Why the mode's results cannot be used for certification; `None` if they can.
    pub fn cannot_certify(self) -> Option<&'static str> {
        match self {
            Self::CertifiedConformance => None,
            Self::NonDisruptiveConformance => Some("it leaves out disruptive conformance specs"),
            Self::ConformanceLite => {
                Some("it leaves out serial, slow, and disruptive conformance specs")
            }
            Self::Quick => Some("it runs a single spec"),
        }
    }

    /// Whether the mode's results can be used for certification. Such a mode implies `certified: true`.
    pub fn certifies(self) -> bool {
        self.cannot_certify().is_none()
    }

    /// Go regular expressions. A spec must match one of them.
    pub fn focus(self) -> Vec<String> {
        let focus = match self {
            Self::Quick => "Pods should be submitted and removed",
            _ => CONFORMANCE,
        };
        vec![focus.to_owned()]
    }

    /// Go regular expressions. A spec must match none of them.
    pub fn skip(self) -> Vec<String> {
        match self {
            Self::CertifiedConformance | Self::Quick => Vec::new(),
            Self::NonDisruptiveConformance => {
                vec![r"\[Disruptive\]".to_owned(), "NoExecuteTaintManager".to_owned()]
            }
            Self::ConformanceLite => LITE_SKIPS.lines().map(pattern_for_any_release).collect(),
        }
    }
}

/// Turns a spec's text into a pattern that matches that spec in every Kubernetes release. The pattern tolerates extra
/// spaces and missing tags such as `[Slow]`, because spacing differs between releases, and v1.37 moved most tags to the
/// end of the name.
fn pattern_for_any_release(text: &str) -> String {
    /// Matches spaces, followed by any number of tags.
    const TAGS: &str = r" +(?:\[[^\]]*\] +)*";
    let Some((sig, rest)) = text.strip_prefix('[').and_then(|text| text.split_once(']')) else {
        return regex_syntax::escape(text);
    };
    let mut pattern = format!(r"\[{}\]", regex_syntax::escape(sig));
    for part in rest.split('[') {
        // Drop the tag (everything up to `]`), and keep the words after it.
        let words = part.rsplit(']').next().unwrap_or_default();
        let words: Vec<String> = words.split_whitespace().map(regex_syntax::escape).collect();
        if !words.is_empty() {
            pattern = format!("{pattern}{TAGS}{}", words.join(" +"));
        }
    }
    // Only a tag or the end of the text may follow.
    pattern + r" *(?:\[|$)"
}

impl fmt::Display for Mode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{ParsedRunFile, parse_bytes, pattern};

    const HEAD: &str = "apiVersion: multibeam.dev/v1\nkind: Run\n";

    fn parse(mode: Mode, suite: &str, more: &str) -> Result<ParsedRunFile, String> {
        let text = format!(
            "{HEAD}{more}\nsuite: {{binary: ./e2e.test{suite}}}\ntargets: [{{name: a, clusters: [{{name: x}}]}}]\n"
        );
        parse_bytes("run.yaml", text.as_bytes(), Some(mode)).map_err(|error| error.to_string())
    }

    #[test]
    fn every_mode_is_known_by_its_name_and_selects_with_good_patterns() {
        for mode in Mode::ALL {
            let json = serde_json::to_string(&mode).unwrap();
            assert_eq!(json, format!("\"{mode}\""));
            for text in mode.focus().iter().chain(&mode.skip()) {
                assert!(pattern::check(text).is_ok(), "{text}");
            }
            let run = parse(mode, "", "").unwrap().run;
            assert_eq!(run.mode, Some(mode));
            assert_eq!(run.certified, mode == Mode::CertifiedConformance);
            assert_eq!(run.targets[0].suite.focus, mode.focus());
            assert_eq!(run.targets[0].suite.skip, mode.skip());
        }
        assert_eq!(Mode::ConformanceLite.skip().len(), 59);
    }

    #[test]
    fn conformance_lite_leaves_out_the_same_specs_in_every_release() {
        let skip = Mode::ConformanceLite.skip();
        let skips = |text: &str| {
            let text = format!("Kubernetes e2e suite {text}");
            skip.iter().any(|pattern| regex::Regex::new(pattern).unwrap().is_match(&text))
        };
        for text in [
            "[sig-storage] ConfigMap updates should be reflected in volume [NodeConformance] [Conformance]",
            "[sig-storage] ConfigMap updates should be reflected in volume [Conformance] [NodeConformance]",
            "[sig-network] DNS should provide DNS for services  [Conformance]",
            "[sig-network] DNS should provide DNS for services [Conformance]",
            "[sig-apps] StatefulSet Basic StatefulSet functionality should have a working scale subresource",
        ] {
            assert!(skips(text), "{text}");
        }
        for text in [
            "[sig-network] DNS should provide DNS for services of a kind [Conformance]",
            "[sig-storage] Secrets updates should be reflected in volume [Conformance]",
            "[sig-node] Pods should be submitted and removed [Conformance] [NodeConformance]",
        ] {
            assert!(!skips(text), "{text}");
        }
    }

    #[test]
    fn the_same_selection_is_no_conflict() {
        assert!(parse(Mode::CertifiedConformance, r", focus: ['\[Conformance\]']", "").is_ok());
        assert!(parse(Mode::NonDisruptiveConformance, r", focus: ['\[Conformance\]']", "").is_ok());
        assert!(parse(Mode::Quick, ", focus: [], skip: []", "").is_ok());
        for mode in Mode::ALL {
            let run = parse(mode, ", focus: [''], skip: [''], labelFilter: ''", "").unwrap().run;
            assert_eq!(run.targets[0].suite, parse(mode, "", "").unwrap().run.targets[0].suite);
        }
    }

    #[test]
    fn another_selection_is_a_mistake_with_a_position() {
        for (mode, suite, more, expected) in [
            (
                Mode::Quick,
                ", focus: [x]",
                "",
                "run.yaml:4:36: error: suite.focus selects different",
            ),
            (
                Mode::Quick,
                ", skip: [x]",
                "",
                "suite.skip selects different specs than --mode quick",
            ),
            (Mode::Quick, ", labelFilter: x", "", "suite.labelFilter selects different"),
            (Mode::CertifiedConformance, ", skip: [x]", "", "a certified run must run every"),
            (Mode::CertifiedConformance, ", labelFilter: x", "", "suite.labelFilter selects"),
            (Mode::ConformanceLite, "", "certified: true", "error: certified: true cannot be"),
        ] {
            let error = parse(mode, suite, more).unwrap_err();
            assert!(error.contains(expected), "{expected:?} in {error}");
            assert!(error.contains("1 error"), "{error}");
        }
    }
}
