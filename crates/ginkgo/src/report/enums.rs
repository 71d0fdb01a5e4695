//! Ginkgo's enumerations. Its JSON encodes them as strings; the zero value is `null` or missing.

use serde::{Deserialize, Deserializer};

/// Declares an enumeration with a string for each value. As in Ginkgo's own decoder, an unknown string becomes the
/// first value.
macro_rules! string_enum {
    ($(#[$meta:meta])* $name:ident { $(#[$zero_meta:meta])* $zero:ident = $zero_word:literal,
        $($(#[$value_meta:meta])* $value:ident = $word:literal,)* }) => {
        $(#[$meta])*
        #[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
        pub enum $name {
            $(#[$zero_meta])*
            #[default]
            $zero,
            $($(#[$value_meta])* $value,)*
        }

        impl $name {
            /// The names of all values but zero, in Ginkgo's order.
            pub(crate) const WORDS: &[&str] = &[$($word,)*];

            /// Ginkgo's name for this value.
            pub fn as_str(self) -> &'static str {
                match self {
                    Self::$zero => $zero_word,
                    $(Self::$value => $word,)*
                }
            }

            /// Parses Ginkgo's name for a value. An unknown name gives the zero value.
            pub fn from_word(word: &str) -> Self {
                match word {
                    $($word => Self::$value,)*
                    _ => Self::$zero,
                }
            }
        }

        impl std::fmt::Display for $name {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.write_str(self.as_str())
            }
        }

        impl<'de> Deserialize<'de> for $name {
            fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                let word = Option::<String>::deserialize(deserializer)?;
                Ok(word.map_or(Self::$zero, |word| Self::from_word(&word)))
            }
        }
    };
}

string_enum! {
    /// `types.NodeType`: the kind of node that a report, failure, or event is about.
    NodeType {
        /// Go's zero value.
        Invalid = "INVALID NODE TYPE",
        /// Describe, Context, When.
        Container = "Container",
        /// A spec.
        It = "It",
        /// Runs before each spec.
        BeforeEach = "BeforeEach",
        /// Runs right before each spec.
        JustBeforeEach = "JustBeforeEach",
        /// Runs after each spec.
        AfterEach = "AfterEach",
        /// Runs right after each spec.
        JustAfterEach = "JustAfterEach",
        /// Runs before an Ordered container.
        BeforeAll = "BeforeAll",
        /// Runs after an Ordered container.
        AfterAll = "AfterAll",
        /// Runs in each process before its first spec.
        BeforeSuite = "BeforeSuite",
        /// Runs in process 1, then in all.
        SynchronizedBeforeSuite = "SynchronizedBeforeSuite",
        /// Runs in each process after its last spec.
        AfterSuite = "AfterSuite",
        /// Runs in all processes, then in process 1.
        SynchronizedAfterSuite = "SynchronizedAfterSuite",
        /// Gets the report of each spec before the spec runs.
        ReportBeforeEach = "ReportBeforeEach",
        /// Gets the report of each spec.
        ReportAfterEach = "ReportAfterEach",
        /// Gets the suite report before the run.
        ReportBeforeSuite = "ReportBeforeSuite",
        /// Gets the suite report.
        ReportAfterSuite = "ReportAfterSuite",
        /// A clean-up without a scope.
        CleanupInvalid = "DeferCleanup",
        /// A spec's clean-up.
        CleanupAfterEach = "DeferCleanup (Each)",
        /// An Ordered container's clean-up.
        CleanupAfterAll = "DeferCleanup (All)",
        /// The suite's clean-up.
        CleanupAfterSuite = "DeferCleanup (Suite)",
        /// A failure hook without a scope, since 2.34.
        OnFailureInvalid = "DeferOnFailure",
        /// A spec's failure hook, since 2.34.
        OnFailureEach = "DeferOnFailure (Each)",
        /// An Ordered container's failure hook, since 2.34.
        OnFailureAll = "DeferOnFailure (All)",
        /// The suite's failure hook, since 2.34.
        OnFailureSuite = "DeferOnFailure (Suite)",
    }
}

impl NodeType {
    /// Whether this is a node of the suite itself (`NodeTypesForSuiteLevelNodes`).
    pub fn is_suite_level(self) -> bool {
        matches!(
            self,
            Self::BeforeSuite
                | Self::SynchronizedBeforeSuite
                | Self::AfterSuite
                | Self::SynchronizedAfterSuite
                | Self::ReportBeforeSuite
                | Self::ReportAfterSuite
                | Self::CleanupAfterSuite
        )
    }
}

string_enum! {
    /// `types.FailureNodeContext`: where the failed node is, relative to the spec.
    FailureContext {
        /// No failure.
        Invalid = "INVALID FAILURE NODE CONTEXT",
        /// The failure is in the leaf itself.
        LeafNode = "leaf-node",
        /// The failure is in a node outside of all containers.
        TopLevel = "top-level",
        /// The failure is in a node of one of the containers.
        InContainer = "in-container",
    }
}

string_enum! {
    /// `types.ReportEntryVisibility`: when the console shows an entry.
    EntryVisibility {
        /// Always.
        Always = "always",
        /// When the spec fails, or with `-v`.
        FailureOrVerbose = "failure-or-verbose",
        /// Only in machine-readable reports.
        Never = "never",
    }
}

string_enum! {
    /// `types.SpecEventType`: what happened within a spec.
    SpecEventType {
        /// Go's zero value.
        Invalid = "INVALID SPEC EVENT",
        /// A By() started.
        ByStart = "By",
        /// A By() with a callback ended.
        ByEnd = "By (End)",
        /// A node started.
        NodeStart = "Node",
        /// A node ended.
        NodeEnd = "Node (End)",
        /// Another attempt of MustPassRepeatedly follows.
        SpecRepeat = "Repeat",
        /// Another flake attempt follows.
        SpecRetry = "Retry",
    }
}

impl SpecEventType {
    /// Whether only `-vv` shows events of this type.
    pub(crate) fn is_very_verbose(self) -> bool {
        matches!(self, Self::ByEnd | Self::NodeStart | Self::NodeEnd)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unknown_words_and_null_are_the_zero_value() {
        let parse = |json| serde_json::from_str::<NodeType>(json).unwrap();
        assert_eq!(parse("\"DeferCleanup (Suite)\""), NodeType::CleanupAfterSuite);
        assert_eq!(parse("null"), NodeType::Invalid);
        assert_eq!(parse("\"NextYearsNode\""), NodeType::Invalid);
        assert_eq!(
            serde_json::from_str::<EntryVisibility>("null").unwrap(),
            EntryVisibility::Always
        );
    }
}
