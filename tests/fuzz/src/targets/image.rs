//! Archives of images, their manifests, and their layers.

pub(crate) fn check(data: &[u8]) {
    let _ = multibeam_images::read_as_anything(data, &std::env::temp_dir().join("multibeam-fuzz"));
}
