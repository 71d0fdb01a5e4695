//! Filters a suite's image list down to the images that conformance specs need.

use std::path::Path;

use multibeam_support::error::Error;
use multibeam_text::sanitize_line;

use super::images::list_suite_images;

/// The short names of the conformance images: `registry.k8s.io/e2e-test-images/agnhost:2.66.1` is `agnhost`.
const CONFORMANCE_IMAGE_NAMES: [&str; 14] = [
    "agnhost",
    "busybox",
    "etcd",
    "glibc-dns-testing",
    "httpd",
    "jessie-dnsutils",
    "kitten",
    "nautilus",
    "nginx",
    "nonewprivs",
    "nonroot",
    "pause",
    "redis",
    "sample-apiserver",
];

/// The images that the conformance specs of a suite need.
///
/// # Errors
/// If the suite prints no list of images.
pub(crate) async fn conformance_images(suite: &Path) -> Result<Vec<String>, Error> {
    let mut images = list_suite_images(suite).await?.images;
    images.retain(|image| is_conformance_image(image));
    if images.is_empty() {
        let suite = sanitize_line(&suite.to_string_lossy());
        let message = format!("{suite} lists no images of conformance specs");
        return Err(Error::input(message).hint("name other images with --image"));
    }
    Ok(images)
}

/// Whether conformance specs use an image.
pub fn is_conformance_image(image: &str) -> bool {
    let name = image.rsplit('/').next().unwrap_or_default();
    CONFORMANCE_IMAGE_NAMES.contains(&name.split([':', '@']).next().unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::is_conformance_image;

    #[test]
    fn images_are_known_by_their_names() {
        for image in [
            "localhost:5000/mirror/busybox@sha256:00",
            "registry.k8s.io/e2e-test-images/agnhost:2.66.1",
            "registry.k8s.io/pause:3.10.2",
        ] {
            assert!(is_conformance_image(image), "{image}");
        }
        assert!(!is_conformance_image("registry.k8s.io/e2e-test-images/volume/iscsi:2.6"));
    }
}
