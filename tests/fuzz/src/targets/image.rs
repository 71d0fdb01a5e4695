//! Fuzzes reading container image archives, their manifests, and their layers.

pub(crate) fn check(data: &[u8]) -> bool {
    let directory = std::env::temp_dir().join("multibeam-fuzz");
    multibeam_images::read_as_anything(data, &directory).contains(&true)
}
