//! Parses and validates the PRODUCT.yaml of a conformance submission, which is a flat mapping of strings. The rules are
//! those of the bot that checks submissions for the CNCF.

use std::collections::BTreeSet;

use multibeam_text::{Hinted, decode};

use crate::go;
use crate::yaml::{
    self, MERGE_KEY, Node, Value, YamlError, fits_only_u64, is_boolean, is_non_finite, is_null,
    is_number,
};

/// The required fields.
pub const REQUIRED_FIELDS: [&str; 8] = [
    "vendor",
    "name",
    "version",
    "type",
    "description",
    "website_url",
    "documentation_url",
    "contact_email_address",
];

/// The optional fields.
pub const OPTIONAL_FIELDS: [&str; 2] = ["repo_url", "product_logo_url"];

/// The possible values of `type`.
pub const PRODUCT_TYPES: [&str; 3] = ["distribution", "hosted platform", "installer"];

/// The schemes of web pages.
const HTTP_SCHEMES: [&str; 2] = ["http", "https"];

/// The file extensions of vector graphics that are accepted for a logo.
const VECTOR_EXTENSIONS: [&str; 3] = ["svg", "ai", "eps"];

/// Why a file is not a PRODUCT.yaml.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error, Hinted)]
#[non_exhaustive]
pub enum ProductError {
    /// It is not YAML.
    #[message("not valid YAML: {_0}")]
    Yaml(#[from] YamlError),
    /// It is YAML, but not a mapping.
    #[message("expected a mapping of fields such as `vendor: ...`")]
    Shape,
    /// It has a number that the bot cannot convert to JSON.
    #[message("line {line}: the number {text} cannot be converted to JSON")]
    #[hint("put it in quotes")]
    Number {
        /// Line, from 1.
        line: u64,
        /// The number as written.
        text: String,
    },
    /// It is not text.
    #[message("expected text in UTF-8, or UTF-16 with a byte order mark")]
    Encoding,
    /// It is too large.
    #[message("too large for a PRODUCT.yaml")]
    Size,
}

/// The fields of a PRODUCT.yaml, in the order of the file.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Product {
    /// The fields.
    pub fields: Vec<Field>,
}

/// A field.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Field {
    /// Its key.
    pub name: String,
    /// Its value.
    pub value: FieldValue,
    /// Line, from 1.
    pub line: u64,
}

/// The value of a field.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FieldValue {
    /// No value, or `null`.
    Null,
    /// Text.
    Text {
        /// The text as written.
        text: String,
        /// Whether YAML 1.1 reads the value as a number or a boolean instead of a string, as with an unquoted `1.30` or
        /// `yes`.
        retyped: bool,
    },
    /// A list or a mapping.
    Nested,
}

impl Product {
    /// Reads the file.
    ///
    /// # Errors
    /// If it is not a YAML mapping.
    pub fn parse(bytes: &[u8]) -> Result<Self, ProductError> {
        let text = decode(bytes).ok_or(ProductError::Encoding)?;
        let root = yaml::load(&text)?.ok_or(ProductError::Shape)?;
        let Value::Map(pairs) = root.value else { return Err(ProductError::Shape) };
        let mut product = Self::default();
        product.add_fields(pairs)?;
        Ok(product)
    }

    /// Adds fields, and expands YAML merge keys (`<<`). Fields that are added later override earlier ones. In a list of
    /// merged mappings, YAML gives priority to the first, so the list is added in reverse.
    fn add_fields(&mut self, pairs: Vec<(Node, Node)>) -> Result<(), ProductError> {
        for (key, value) in pairs {
            let line = key.line;
            match (key.value, value.value) {
                (Value::Scalar { text, plain: true }, Value::Map(pairs)) if text == MERGE_KEY => {
                    self.add_fields(pairs)?;
                }
                (Value::Scalar { text, plain: true }, Value::List(items)) if text == MERGE_KEY => {
                    for item in items.into_iter().rev() {
                        let Value::Map(pairs) = item.value else { return Err(ProductError::Shape) };
                        self.add_fields(pairs)?;
                    }
                }
                (Value::Scalar { text, plain: true }, _) if text == MERGE_KEY || is_null(&text) => {
                    return Err(ProductError::Shape);
                }
                (Value::Scalar { text, plain: true }, _) if fits_only_u64(&text) => {
                    return Err(ProductError::Number { line, text });
                }
                (_, Value::Scalar { text, plain: true }) if is_non_finite(&text) => {
                    return Err(ProductError::Number { line, text });
                }
                (Value::Scalar { text: name, .. }, value) => {
                    self.fields.push(Field { name, value: FieldValue::from_yaml(value), line });
                }
                _ => return Err(ProductError::Shape),
            }
        }
        Ok(())
    }

    /// Whether this is Multibeam's `product.yaml`, from which `multibeam bundle` generates a PRODUCT.yaml. The two file
    /// names differ only by case.
    pub(crate) fn is_multibeam_format(&self) -> bool {
        self.text("apiVersion").is_some_and(|version| version.starts_with("multibeam.dev/"))
    }

    /// The field with this name; the last one if there are several.
    pub fn field(&self, name: &str) -> Option<&Field> {
        self.fields.iter().rev().find(|field| field.name == name)
    }

    /// The effective fields: if a name occurs several times, only its last field.
    pub(crate) fn effective_fields(&self) -> Vec<&Field> {
        let mut names = BTreeSet::new();
        let mut fields = Vec::new();
        for field in self.fields.iter().rev() {
            if names.insert(field.name.as_str()) {
                fields.push(field);
            }
        }
        fields.reverse();
        fields
    }

    /// The text of a field, if it has one.
    pub fn text(&self, name: &str) -> Option<&str> {
        self.field(name)?.text()
    }
}

impl Field {
    /// The text, if there is one.
    pub fn text(&self) -> Option<&str> {
        match &self.value {
            FieldValue::Text { text, .. } => Some(text),
            FieldValue::Null | FieldValue::Nested => None,
        }
    }
}

impl FieldValue {
    fn from_yaml(value: Value) -> Self {
        match value {
            Value::Scalar { text, plain: true } if is_null(&text) => Self::Null,
            Value::Scalar { text, plain } => {
                let is_non_string = plain && (is_boolean(&text) || is_number(&text));
                Self::Text { text, retyped: is_non_string }
            }
            Value::List(_) | Value::Map(_) => Self::Nested,
        }
    }
}

/// Whether the bot accepts `text` as the value of a field whose name ends in `_url`: a URL with any scheme, or an
/// absolute path.
pub fn is_url(text: &str) -> bool {
    go::is_request_uri(text)
}

/// Whether a URL has a host, without which a browser cannot open it.
pub fn has_host(url: &str) -> bool {
    let rest = go::url_scheme(url).and_then(|scheme| url[scheme.len()..].strip_prefix("://"));
    rest.is_some_and(|rest| !rest.is_empty() && !rest.starts_with(['/', '?', '#', ':']))
}

/// The scheme of a URL, in lower case, unless it is HTTP or HTTPS. The bot accepts all schemes, but only sends HTTP
/// requests.
pub(crate) fn non_http_scheme(url: &str) -> Option<String> {
    let scheme = go::url_scheme(url)?.to_ascii_lowercase();
    (!HTTP_SCHEMES.contains(&scheme.as_str())).then_some(scheme)
}

/// Whether the bot accepts a text as an e-mail address, with or without a name before it.
pub fn is_email(text: &str) -> bool {
    go::is_email_address(text)
}

/// The file extension in a logo's URL, in lower case. `None` for a vector graphic, or if the URL has no extension.
pub fn non_vector_extension(url: &str) -> Option<String> {
    let scheme = go::url_scheme(url)?;
    let path = url[scheme.len()..].strip_prefix("://")?.split(['?', '#']).next()?;
    let (_, path) = path.split_once('/')?;
    let (_, extension) = path.rsplit('/').next()?.rsplit_once('.')?;
    let extension = extension.to_lowercase();
    (!VECTOR_EXTENSIONS.contains(&extension.as_str())).then_some(extension)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fields_come_with_lines_and_types() {
        let text =
            "# product\nvendor: Yoyodyne\nversion: 1.30\nname: '1.30'\ntype:\nlist: [a]\nname: b\n";
        let product = Product::parse(text.as_bytes()).unwrap();
        assert_eq!(product.text("vendor"), Some("Yoyodyne"));
        assert_eq!(product.field("type").unwrap().value, FieldValue::Null);
        assert_eq!(product.field("list").unwrap().value, FieldValue::Nested);
        assert_eq!((product.text("name"), product.field("name").unwrap().line), (Some("b"), 7));
        let FieldValue::Text { retyped, .. } = product.field("version").unwrap().value else {
            panic!("no text")
        };
        assert!(retyped);
    }

    #[test]
    fn a_product_file_is_not_a_product_yaml() {
        let is = |text: &str| Product::parse(text.as_bytes()).unwrap().is_multibeam_format();
        assert!(is("apiVersion: multibeam.dev/v1\nkind: Product\n"));
        assert!(!is("vendor: Yoyodyne\n") && !is("apiVersion: v1\n"));
    }

    #[test]
    fn fields_can_be_merged_and_the_last_one_counts() {
        let text = "a: 1\nb: 2\n<<: [{a: 3, c: 4}, {a: 5, c: 6}]\nb: 7\n";
        let product = Product::parse(text.as_bytes()).unwrap();
        assert_eq!(["a", "b", "c"].map(|name| product.text(name).unwrap()), ["3", "7", "4"]);
    }

    #[test]
    fn unquoted_versions_can_parse_as_non_strings() {
        for text in ["1.30", "7", "1e3", "0x1F", "0o17", "1_000", "yes", "Off", "-1.5", "010"] {
            assert!(is_number(text) || is_boolean(text), "{text}");
        }
        for text in ["v1.30", "1.30.2", "1.30-rc.1", "infinity", "nan", "none", "0xyz", "1.2.3"] {
            assert!(!(is_number(text) || is_boolean(text)), "{text}");
        }
    }

    #[test]
    fn urls_and_file_extensions_are_recognised() {
        for good in ["https://yoyo.dyne/turbo-encabulator", "http://a", "https://a/b.svg?raw=true"]
        {
            assert!(is_url(good) && has_host(good), "{good}");
        }
        for bad in ["yoyo.dyne", "www.example.com/a", "https://a b/", "https://a/100%", "n/a"] {
            assert!(!is_url(bad), "{bad}");
        }
        for nowhere in ["https://", "https:///a", "/path", "mailto:a@b.c"] {
            assert!(is_url(nowhere) && !has_host(nowhere), "{nowhere}");
        }
        assert_eq!(non_http_scheme("FTP://a/b").as_deref(), Some("ftp"));
        for page in ["https://a", "HTTP://a", "yoyo.dyne"] {
            assert_eq!(non_http_scheme(page), None, "{page}");
        }
        assert_eq!(
            non_vector_extension("https://a.dyne/logo.PNG?raw=true").as_deref(),
            Some("png")
        );
        for good in ["https://a.dyne/logo.SVG?raw=true", "https://a.dyne/logo"] {
            assert_eq!(non_vector_extension(good), None);
        }
    }

    #[test]
    fn other_files_are_refused() {
        assert_eq!(Product::parse(b"- a\n"), Err(ProductError::Shape));
        assert_eq!(Product::parse(b"# nothing\n"), Err(ProductError::Shape));
        assert_eq!(Product::parse(b"a: \xff"), Err(ProductError::Encoding));
        assert_eq!(Product::parse(b"\xff\xfea"), Err(ProductError::Encoding));
        assert!(matches!(Product::parse(b"a: [\n"), Err(ProductError::Yaml(_))));
        assert!(matches!(
            Product::parse(b"a: 1\nb: .inf\n"),
            Err(ProductError::Number { line: 2, .. })
        ));
    }
}
