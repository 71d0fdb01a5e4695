//! The run file's `images` key: the registry mirror and credentials for test images.

use multibeam_document::diagnostic::{Code, DiagnosticSink};
use multibeam_document::table::{Object, Ty, optional};
use multibeam_document::yaml::{Node, Span};
use serde::{Deserialize, Serialize};

use super::read_template;
use crate::template::{MatrixRow, ReferenceScope};

pub(crate) static IMAGES: Object = Object {
    name: "images",
    doc: "Registry settings for test images.",
    fields: &[
        optional(
            "mirror",
            Ty::Text,
            "A registry mirror, as populated by `multibeam images mirror`. Default: the upstream registries.",
        ),
        optional(
            "dockerConfig",
            Ty::Text,
            "A Docker config file with registry credentials, which the suite passes to its pods. Relative to \
             the run file; workers on other hosts need it at the same path. Default: none.",
        ),
    ],
    extra: None,
};

/// Registry settings for test images.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Images {
    /// A registry mirror, such as `registry.example.com/k8s`.
    pub mirror: Option<String>,
    /// The path of a Docker config file with credentials, as written; the caller resolves it relative to the run file.
    pub docker_config: Option<String>,
}

impl Images {
    /// Whether these are the defaults: Kubernetes' upstream registries, without credentials.
    pub(crate) fn is_usual(&self) -> bool {
        *self == Self::default()
    }
}

/// Reads the `images` key, or returns the defaults. Also returns the position of `dockerConfig` in the file.
pub(crate) fn read(run: &Node, sink: &mut DiagnosticSink<'_>) -> (Images, Option<Span>) {
    let Some(node) = run.get("images") else {
        return (Images::default(), None);
    };
    let mirror = read_template(node, "mirror", ReferenceScope::Run, sink).map(|template| {
        let mirror = template.expand(&MatrixRow::new(), 0);
        if !is_registry(&mirror) {
            let message = template.span.prefix("images.mirror") + "expected a registry";
            let hint = "write it as in the names of images, such as registry.example.com/k8s";
            sink.error(Code::BadValue, template.span, message, Some(hint.to_owned()));
        }
        mirror
    });
    let config = read_template(node, "dockerConfig", ReferenceScope::Run, sink);
    let span = config.as_ref().map(|template| template.span);
    let docker_config = config.map(|template| template.expand(&MatrixRow::new(), 0));
    if let (Some(span), Some("")) = (span, docker_config.as_deref().map(str::trim)) {
        let hint = "remove the key, or write the path of a file".to_owned();
        sink.error(Code::BadValue, span, "images.dockerConfig is empty", Some(hint));
    }
    (Images { mirror, docker_config }, span)
}

/// Whether `text` is a valid image name prefix: a host, with an optional port and path.
fn is_registry(text: &str) -> bool {
    let allowed = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || "._:/-[]".contains(c);
    let host = text.split('/').next().unwrap_or_default();
    text.chars().all(allowed)
        && (host == "localhost" || host.contains(['.', ':']))
        && text.split('/').all(|part| !part.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_registry_is_written_as_in_the_names_of_images() {
        for good in ["registry.example.com/k8s", "localhost", "10.0.0.1:5000/a/b", "[::1]:5000"] {
            assert!(is_registry(good), "{good}");
        }
        for bad in ["https://registry.example.com", "mirror", "", "a.b/", "a.b/C", "a.b/\"x"] {
            assert!(!is_registry(bad), "{bad}");
        }
    }
}
