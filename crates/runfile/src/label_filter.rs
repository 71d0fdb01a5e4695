//! Validates Ginkgo label filters.

use multibeam_document::render::quote;
use multibeam_ginkgo::labels::{FilterError, LabelFilter};

use crate::pattern;

/// Checks a filter, and the Go regular expressions in it.
pub(crate) fn check(filter: &str) -> Result<(), FilterError> {
    LabelFilter::parse(filter)?.regexps().try_for_each(|(start, text)| {
        pattern::check(text).map_err(|error| FilterError {
            start: start + error.start,
            length: error.length,
            message: format!("not a Go regular expression: {}", error.message),
            hint: format!("see {}", quote(text)),
        })
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn filters_that_ginkgo_accepts_are_valid() {
        for filter in [
            "",
            " ",
            "dog",
            "a label with spaces",
            "dog && cat, fish || !(cow)",
            "!!a",
            "((a))",
            "/^Feature:.*$/ && !/[a]/",
            "/unclosed",
            "Feature:Alpha",
            ":x",
            "Feature: isEmpty",
            "(feature: ISEMPTY {}) || b",
            "Feature: isEmpty && x",
            "Feature: containsAny {Alpha, Beta} && a",
            "Feature: consistsOf Alpha",
            "!k: isSubsetOf {a}",
        ] {
            assert_eq!(check(filter), Ok(()), "{filter}");
        }
    }

    #[test]
    fn mistakes_have_a_position() {
        for (filter, from, length, message) in [
            ("a & b", 2, 1, "a single \"&\""),
            ("a | b", 2, 1, "a single \"|\""),
            ("&& a", 0, 2, "an operator with nothing before it"),
            ("a && || b", 5, 2, "an operator with nothing before it"),
            ("a &&", 2, 2, "nothing follows this"),
            ("a, ", 1, 2, "nothing follows this"),
            ("!", 0, 1, "nothing follows this"),
            ("a (b)", 2, 3, "an operator is missing before this"),
            ("a !b", 2, 2, "an operator is missing before this"),
            ("a /b/", 2, 3, "an operator is missing before this"),
            ("()", 0, 2, "an incomplete group"),
            ("(a || )", 0, 7, "an incomplete group"),
            ("(a", 0, 1, "\"(\" without \")\""),
            ("a)", 1, 1, "\")\" without \"(\""),
            ("\u{e4} && /x(/", 7, 1, "not a Go regular expression: unclosed group"),
            (": containsAny x", 0, 1, "a set operation without a key"),
            ("k:", 0, 2, "a key without a set operation"),
            ("k: ", 3, 1, "\"\" is not a set operation"),
            ("k: hasAny x", 3, 6, "\"hasAny\" is not a set operation"),
            ("k containsAny x", 0, 15, "containsAny without a \":\" after its key"),
            ("k: containsAny", 0, 14, "containsAny needs an argument"),
            ("k: isSubsetOf {}", 0, 16, "isSubsetOf needs an argument"),
            ("k: containsAny {a", 15, 1, "\"{\" without \"}\""),
            ("k: containsAny {a, }", 15, 5, "\"\" cannot be a value in a set"),
            ("k: containsAny {a|b}", 15, 5, "\"a|b\" cannot be a value in a set"),
            ("k: isEmpty x", 11, 1, "isEmpty takes no argument"),
            ("k: isEmpty { }", 11, 3, "isEmpty takes no argument"),
            ("k: containsAny {a} b", 19, 1, "an operator is missing before this"),
        ] {
            let error = check(filter).expect_err(filter);
            let actual = (error.start, error.length, error.message.as_str());
            assert_eq!(actual, (from, length, message), "{filter}");
            assert!(!error.hint.is_empty());
        }
    }
}
