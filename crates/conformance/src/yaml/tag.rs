//! Resolves the type of a YAML 1.1 scalar, from its tag or, for a plain (unquoted) scalar, from its text.

use base64::Engine as _;
use base64::alphabet::STANDARD;
use base64::engine::{GeneralPurpose, GeneralPurposeConfig};

use super::{Value, YamlError};

/// The prefix of YAML's own tags.
const STANDARD_TAG_PREFIX: &str = "tag:yaml.org,2002:";

/// YAML's merge key: the entries of its value are merged into the enclosing mapping.
pub(crate) const MERGE_KEY: &str = "<<";

/// Words for true and false.
const BOOLEANS: [&str; 8] = ["y", "yes", "on", "true", "n", "no", "off", "false"];

/// A base64 decoder that, like Go's, accepts non-zero trailing bits.
const BASE64: GeneralPurpose = GeneralPurpose::new(
    &STANDARD,
    GeneralPurposeConfig::new().with_decode_allow_trailing_bits(true),
);

/// Reads a scalar; `implicit` means that it has neither a tag nor quotes.
pub(super) fn resolve_scalar(
    tag: Option<&str>,
    text: String,
    implicit: bool,
    line: u64,
) -> Result<Value, YamlError> {
    let invalid = |message| YamlError { line, message };
    let Some(kind) = tag.and_then(|tag| tag.strip_prefix(STANDARD_TAG_PREFIX)) else {
        // Unknown tags have no meaning.
        return Ok(Value::Scalar { text, plain: implicit && tag.is_none() });
    };
    let is_valid = match kind {
        "null" => is_null(&text),
        "bool" => is_boolean(&text),
        "int" => is_number(&text) && !text.contains('.'),
        "float" => is_number(&text) || is_non_finite(&text),
        // `!!merge <<` must act like an untagged `<<`, which callers recognise only if it is marked as plain.
        "merge" => return Ok(Value::Scalar { plain: text == MERGE_KEY, text }),
        "binary" => {
            let lines: String = text.lines().collect();
            let bytes = BASE64
                .decode(lines)
                .map_err(|_| invalid("a !!binary that is not base64".to_owned()))?;
            let text = String::from_utf8_lossy(&bytes).into_owned();
            return Ok(Value::Scalar { text, plain: false });
        }
        _ => return Ok(Value::Scalar { text, plain: false }),
    };
    if is_valid {
        Ok(Value::Scalar { text, plain: true })
    } else {
        Err(invalid(format!("{text:?} is not a valid !!{kind}")))
    }
}

/// Whether a plain text is null.
pub(crate) fn is_null(text: &str) -> bool {
    matches!(text, "" | "~" | "null" | "Null" | "NULL")
}

/// Whether a plain text is a boolean: in lower case, in upper case, or capitalised.
pub(crate) fn is_boolean(text: &str) -> bool {
    matches_keyword(text, &BOOLEANS)
}

/// Whether a plain text is infinity or "not a number".
pub(crate) fn is_non_finite(text: &str) -> bool {
    let unsigned = text.strip_prefix(['+', '-']).unwrap_or(text);
    matches!(text, ".nan" | ".NaN" | ".NAN") || matches!(unsigned, ".inf" | ".Inf" | ".INF")
}

/// Whether a plain text is a number.
pub(crate) fn is_number(text: &str) -> bool {
    let digits = text.replace('_', "");
    let digits = digits.strip_prefix(['+', '-']).unwrap_or(&digits);
    let radix = |prefix: &str, radix| {
        let rest = digits.strip_prefix(prefix);
        rest.is_some_and(|rest| u64::from_str_radix(rest, radix).is_ok())
    };
    let decimal = digits.starts_with(|c: char| c.is_ascii_digit() || c == '.')
        && digits.parse::<f64>().is_ok_and(f64::is_finite);
    decimal || radix("0x", 16) || radix("0o", 8) || radix("0b", 2)
}

/// Whether a plain text is an integer that fits in a `u64` but not in an `i64`.
pub(crate) fn fits_only_u64(text: &str) -> bool {
    let digits = text.replace('_', "");
    let number = match digits.strip_prefix("0x") {
        Some(digits) => u64::from_str_radix(digits, 16),
        None => digits.parse(),
    };
    !digits.starts_with('+') && number.is_ok_and(|number| i64::try_from(number).is_err())
}

fn matches_keyword(text: &str, keywords: &[&str]) -> bool {
    keywords.iter().any(|word| {
        let (first, rest) = word.split_at(1);
        text == *word
            || text == word.to_ascii_uppercase()
            || text.strip_prefix(&first.to_ascii_uppercase()) == Some(rest)
    })
}
