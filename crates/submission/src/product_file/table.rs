//! The schema of the product file, which describes a product to certify: its keys and their validation rules.

use multibeam_conformance::MinorRelease;
use multibeam_conformance::product::{
    PRODUCT_TYPES, has_host, is_email, is_url, non_vector_extension,
};
use multibeam_document::Format;
use multibeam_document::table::{
    Field, KeyRule, Object, Rule, Ty, UserDefinedKeys, optional, required,
};
use multibeam_text::with_hint;

/// A field of PRODUCT.yaml.
#[derive(Debug, Clone, Copy)]
pub(crate) struct FieldInfo {
    /// Its name in PRODUCT.yaml.
    pub name: &'static str,
    /// Whether PRODUCT.yaml must have it.
    pub needed: bool,
    /// The help text of the field.
    pub doc: &'static str,
    kind: FieldKind,
}

#[derive(Debug, Clone, Copy)]
enum FieldKind {
    Text(&'static Rule),
    ProductType,
}

static LINE: Rule = Rule {
    what: "a single line of text",
    hint: "write one line that is not blank, without control characters",
    allows: is_line,
};

static URL: Rule = Rule {
    what: "a URL",
    hint: "write the full address, such as https://example.com/product",
    allows: is_line_and_url,
};

static EMAIL: Rule = Rule {
    what: "an e-mail address",
    hint: "write an address such as kubernetes@example.com",
    allows: is_line_and_email,
};

static LOGO: Rule = Rule {
    what: "the URL of a vector graphic",
    hint: "link an SVG, AI, or EPS file that shows the product's name",
    allows: is_logo,
};

static DIRECTORY: Rule = Rule {
    what: "the name of a directory",
    hint: "up to 63 letters, digits, dots, dashes, and underscores, starting with a letter or digit",
    allows: is_directory_name,
};

static MINOR: Rule = Rule {
    what: "a release such as v1.36",
    hint: "write v, the major version, a dot, and the minor version",
    allows: is_minor,
};

static STEPS: Rule = Rule {
    what: "a description of how to create a cluster",
    hint: "write the steps with their commands, in Markdown; a link alone is not enough",
    allows: is_non_blank,
};

/// The fields of PRODUCT.yaml, in the order in which they are written.
pub(crate) const FIELDS: [FieldInfo; 10] = [
    field(
        "vendor",
        true,
        FieldKind::Text(&LINE),
        "Legal entity that has signed the CNCF's participation form.",
    ),
    field("name", true, FieldKind::Text(&LINE), "Name of the product."),
    field("version", true, FieldKind::Text(&LINE), "Version of the product, not of Kubernetes."),
    field(
        "type",
        true,
        FieldKind::ProductType,
        "Type of the product: distribution, hosted platform, or installer.",
    ),
    field(
        "description",
        true,
        FieldKind::Text(&LINE),
        "Description of the product, in one sentence.",
    ),
    field("website_url", true, FieldKind::Text(&URL), "Web page of the product."),
    field(
        "repo_url",
        false,
        FieldKind::Text(&URL),
        "Repository of the product, if it is open source.",
    ),
    field("documentation_url", true, FieldKind::Text(&URL), "Documentation of the product."),
    field(
        "product_logo_url",
        false,
        FieldKind::Text(&LOGO),
        "Logo of the product, as a vector graphic.",
    ),
    field(
        "contact_email_address",
        true,
        FieldKind::Text(&EMAIL),
        "Contact for questions about the certification.",
    ),
];

const fn field(
    name: &'static str,
    is_required: bool,
    kind: FieldKind,
    doc: &'static str,
) -> FieldInfo {
    FieldInfo { name, needed: is_required, doc, kind }
}

/// Converts [`FIELDS`] to schema keys. Without `enforce_required`, all of them are optional.
const fn keys(enforce_required: bool) -> [Field; FIELDS.len()] {
    let mut keys = [const { optional("", Ty::Bool, "") }; FIELDS.len()];
    let mut index = 0;
    while index < FIELDS.len() {
        let FieldInfo { name, needed: is_required, doc, kind } = FIELDS[index];
        let ty = match kind {
            FieldKind::Text(rule) => Ty::Ruled(rule),
            FieldKind::ProductType => Ty::Choice(&PRODUCT_TYPES),
        };
        keys[index] =
            Field { default: None, key: name, ty, required: is_required && enforce_required, doc };
        index += 1;
    }
    keys
}

static PRODUCT_KEYS: [Field; FIELDS.len()] = keys(true);
static OVERRIDE_KEYS: [Field; FIELDS.len()] = keys(false);

static PRODUCT: Object = Object {
    name: "product",
    doc: "The fields of PRODUCT.yaml.",
    fields: &PRODUCT_KEYS,
    extra: None,
};

static PRODUCT_OVERRIDES: Object = Object {
    name: "product",
    doc: "Fields of PRODUCT.yaml with different values.",
    fields: &OVERRIDE_KEYS,
    extra: None,
};

static OVERRIDES: Object = Object {
    name: "an entry of releases or targets",
    doc: "Values that override those at the top of the file.",
    fields: &[
        optional("directory", Ty::Ruled(&DIRECTORY), "Directory of the product in vX.Y."),
        optional(
            "product",
            Ty::Object(&PRODUCT_OVERRIDES),
            "Fields of PRODUCT.yaml with different values.",
        ),
        optional("setup", Ty::Ruled(&STEPS), "How to create a cluster, in Markdown."),
    ],
    extra: None,
};

static RELEASES: Object = Object {
    name: "releases",
    doc: "Overrides for individual releases of Kubernetes.",
    fields: &[],
    extra: Some(&UserDefinedKeys {
        keys: KeyRule {
            what: "a release",
            pattern: "^v1\\.[0-9]{2}$",
            rule: "write a release like v1.36",
            allows: is_minor,
        },
        value: Ty::Object(&OVERRIDES),
    }),
};

static TARGETS: Object = Object {
    name: "targets",
    doc: "Overrides for individual targets, by name. They override those for the release.",
    fields: &[],
    extra: Some(&UserDefinedKeys {
        keys: KeyRule {
            what: "a target",
            pattern: "[^ ]",
            rule: "write the target's name as in the run file",
            allows: |name| !name.trim_matches(' ').is_empty(),
        },
        value: Ty::Object(&OVERRIDES),
    }),
};

static MINOR_TY: Ty = Ty::Ruled(&MINOR);

static ROOT: Object = Object {
    name: "a product file",
    doc: "A product to certify, for all releases of Kubernetes.",
    fields: &[
        required("apiVersion", Ty::Const("multibeam.dev/v1"), "Version of the format."),
        required("kind", Ty::Const("Product"), "Kind of the document."),
        required(
            "directory",
            Ty::Ruled(&DIRECTORY),
            "Directory of the product. Its submissions are vX.Y/DIRECTORY.",
        ),
        required("product", Ty::Object(&PRODUCT), "The fields of PRODUCT.yaml."),
        required(
            "setup",
            Ty::Ruled(&STEPS),
            "How to create a cluster of the product, in Markdown. This becomes part of README.md.",
        ),
        optional(
            "qualifying",
            Ty::List { item: &MINOR_TY, min: 1 },
            "Releases of Kubernetes that can be certified now. Default: the newest release that is built in, and the two before it.",
        ),
        optional(
            "releases",
            Ty::Object(&RELEASES),
            "Overrides for individual releases of Kubernetes.",
        ),
        optional(
            "targets",
            Ty::Object(&TARGETS),
            "Overrides for individual targets, by name. They override those for the release.",
        ),
    ],
    extra: None,
};

/// The format of product files. `example` and `shorter` are hints in error messages: how to get an example, and how to
/// shrink a file that is too large.
pub(super) static FORMAT: Format = Format {
    root: &ROOT,
    api_version: "multibeam.dev/v1",
    kind: "Product",
    example: "`multibeam init --example product` writes an example",
    shorter: "write values that releases and targets share only once, at the top",
};

impl FieldInfo {
    /// Whether the field's value identifies a product. A type or a version does not.
    pub(super) fn identifies_product(&self) -> bool {
        !matches!(self.kind, FieldKind::ProductType) && self.name != "version"
    }

    /// Checks a value. The error is a message for the user.
    ///
    /// # Errors
    /// When PRODUCT.yaml must not have this value.
    pub(crate) fn check(&self, value: &str) -> Result<(), String> {
        match self.kind {
            FieldKind::Text(rule) if (rule.allows)(value) => Ok(()),
            FieldKind::Text(rule) => Err(with_hint(format!("expected {}", rule.what), rule.hint)),
            FieldKind::ProductType if PRODUCT_TYPES.contains(&value) => Ok(()),
            FieldKind::ProductType => Err(format!("expected {}", PRODUCT_TYPES.join(", "))),
        }
    }
}

/// Whether `text` is a single non-blank line. YAML 1.1 also breaks lines at U+0085 (a control character), U+2028, and
/// U+2029.
fn is_line(text: &str) -> bool {
    let breaks = |c: char| c.is_control() || matches!(c, '\u{2028}' | '\u{2029}');
    is_non_blank(text) && !text.contains(breaks)
}

fn is_line_and_url(text: &str) -> bool {
    is_line(text) && is_url(text) && has_host(text)
}

fn is_line_and_email(text: &str) -> bool {
    is_line(text) && is_email(text)
}

fn is_logo(text: &str) -> bool {
    is_line_and_url(text) && non_vector_extension(text).is_none()
}

fn is_non_blank(text: &str) -> bool {
    !text.trim().is_empty()
}

fn is_minor(text: &str) -> bool {
    MinorRelease::of_directory(text).is_some()
}

/// Whether a directory name is safe on every file system, and in the title of a pull request.
pub(crate) fn is_directory_name(text: &str) -> bool {
    let plain = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '-' | '_');
    text.len() <= 63
        && text.starts_with(|c: char| c.is_ascii_alphanumeric())
        && text.chars().all(plain)
}

/// Describes a valid directory name, for the error message of the interactive prompt.
pub(crate) fn directory_hint() -> &'static str {
    DIRECTORY.hint
}
