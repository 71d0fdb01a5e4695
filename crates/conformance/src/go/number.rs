//! Validates numbers in XML attributes like Go's decoder. An empty value is zero, and spaces around a number are
//! ignored.

/// The smallest base-2 exponent that overflows a `float64`.
const OVERFLOW_EXPONENT: i64 = 1024;

/// Whether Go accepts a value as an `int`.
pub(crate) fn is_integer(value: &str) -> bool {
    value.is_empty() || value.trim().parse::<i64>().is_ok()
}

/// Whether Go accepts a value as a `float64`: in Go's syntax, decimal or hexadecimal, or a word for
/// infinity or "not a number". Numbers that are too large are refused.
pub(crate) fn is_float(value: &str) -> bool {
    if value.is_empty() {
        return true;
    }
    let text = value.trim();
    let unsigned = text.strip_prefix(['+', '-']).unwrap_or(text);
    if ["inf", "infinity"].iter().any(|word| word.eq_ignore_ascii_case(unsigned)) {
        return true;
    }
    if let Some(digits) = unsigned.strip_prefix("0x").or_else(|| unsigned.strip_prefix("0X")) {
        // Go allows an underscore right after `0x`. A temporary leading zero puts that underscore between two digits.
        let digits = without_underscores(&format!("0{digits}"), |c| c.is_ascii_hexdigit());
        return digits.is_some_and(|digits| is_hexadecimal(&digits[1..]));
    }
    let number = without_underscores(text, |c| c.is_ascii_digit());
    let number = number.and_then(|number| number.parse::<f64>().ok());
    number.is_some_and(|number| number.is_finite() || text.eq_ignore_ascii_case("nan"))
}

/// Removes the underscores from `text`. Returns `None` if an underscore is not between two digits.
fn without_underscores(text: &str, is_digit: fn(&char) -> bool) -> Option<String> {
    let mut parts = text.split('_').peekable();
    let mut joined = String::new();
    while let Some(part) = parts.next() {
        joined.push_str(part);
        if let Some(next) = parts.peek() {
            let before = part.chars().next_back();
            let after = next.chars().next();
            (before.as_ref().is_some_and(is_digit) && after.as_ref().is_some_and(is_digit))
                .then_some(())?;
        }
    }
    Some(joined)
}

/// Whether `text` is a hexadecimal float without its `0x`, such as `1.8p-3`, that does not overflow a `float64`. The
/// base-2 exponent after `p` is required.
fn is_hexadecimal(text: &str) -> bool {
    let Some((mantissa, exponent)) = text.split_once(['p', 'P']) else { return false };
    let power = exponent.strip_prefix(['+', '-']).unwrap_or(exponent);
    let (integer_part, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let digits = format!("{integer_part}{fraction}");
    if digits.is_empty()
        || !digits.bytes().all(|byte| byte.is_ascii_hexdigit())
        || power.is_empty()
        || !power.bytes().all(|byte| byte.is_ascii_digit())
    {
        return false;
    }
    let Some(first_nonzero_index) = digits.find(|c| c != '0') else { return true };
    let leading_digit_log2 = digits[first_nonzero_index..]
        .chars()
        .next()
        .and_then(|c| c.to_digit(16))
        .map_or(0, u32::ilog2);
    let leading_digit_position = i64::try_from(integer_part.len()).unwrap_or(i64::MAX)
        - i64::try_from(first_nonzero_index).unwrap_or(i64::MAX)
        - 1;
    let power =
        exponent.parse().unwrap_or(if exponent.starts_with('-') { i64::MIN } else { i64::MAX });
    power.saturating_add(leading_digit_position.saturating_mul(4) + i64::from(leading_digit_log2))
        < OVERFLOW_EXPONENT
}
