//! Finds the images to mirror in local layouts or registries.

use std::collections::BTreeMap;
use std::path::Path;

use oci_spec::distribution::Reference;

use crate::error::ImageError;
use crate::layout::ImageLayout;
use crate::manifest::{Digest, Manifest};
use crate::names;
use crate::registry::{Registry, RegistryAccess};
use crate::source::SuiteSource;
use crate::store::ImageReader;
use crate::suite::binaries_dir;

/// The sources of images. Local layouts are searched first, then the mirror, and then the image's own registry.
pub(super) struct ImageSources<'a> {
    /// Local layouts, each with its manifest digests by full image name.
    layouts: Vec<(ImageLayout, BTreeMap<String, Digest>)>,
    /// The mirror registry that the suite's image comes from, if any. It may have the other images too.
    mirror: Option<&'a str>,
    /// Whether to fall back to the registry in the image's name.
    uses_origin: bool,
    access: &'a RegistryAccess,
    /// Registry connections by host, or the reason that a host is unreachable, and whether that is TLS.
    registries: BTreeMap<String, Result<Registry, (String, bool)>>,
}

impl<'a> ImageSources<'a> {
    /// If `from` is set, that directory or archive is searched instead of the images' own registries. `suite` is the
    /// source and the tag of the conformance image.
    pub(super) fn open(
        access: &'a RegistryAccess,
        from: Option<&Path>,
        suite: Option<(&'a SuiteSource, &str)>,
        scratch: &Path,
    ) -> Result<Self, ImageError> {
        let mut paths: Vec<_> = from.into_iter().map(|path| (path, None)).collect();
        let mut mirror = None;
        match suite.filter(|(source, _)| binaries_dir(source).is_none()) {
            Some((SuiteSource::Registry(name), _)) if name != names::OFFICIAL_REGISTRY => {
                mirror = Some(name.as_str());
            }
            Some((SuiteSource::Archive(path) | SuiteSource::Directory(path), tag)) => {
                paths.retain(|(other, _)| other != path);
                paths.push((path, Some(tag)));
            }
            _ => {}
        }
        let mut layouts = Vec::new();
        for (number, (path, tag)) in paths.into_iter().enumerate() {
            let unpacked = scratch.join(number.to_string());
            std::fs::create_dir(&unpacked).map_err(ImageError::writing(&unpacked))?;
            let layout = ImageLayout::open(path, &unpacked)?;
            let mut digests = digests_by_name(&layout);
            if let Some(tag) = tag {
                let (name, digest) = layout.find_conformance_image(tag)?;
                digests.insert(names::parse_image(&name)?.whole(), digest.clone());
            }
            layouts.push((layout, digests));
        }
        let uses_origin = from.is_none();
        let registries = BTreeMap::new();
        Ok(Self { layouts, mirror, uses_origin, access, registries })
    }

    /// Finds an image. If no source has it, returns the last one's error.
    pub(super) async fn find(
        &mut self,
        image: &Reference,
    ) -> Result<(ImageReader<'_>, Manifest), ImageError> {
        let name = image.whole();
        if let Some(index) =
            self.layouts.iter().position(|(_, digests)| digests.contains_key(&name))
        {
            let (layout, digests) = &self.layouts[index];
            return Ok((ImageReader::Local(layout), layout.manifest(&digests[&name])?));
        }
        let mirrored = self.mirror.map(|mirror| names::name_in_mirror(image, mirror));
        let mut result = Err(missing_image_error(image));
        for name in mirrored.into_iter().chain(self.uses_origin.then(|| image.clone())) {
            if result.is_err() {
                result = self.manifest(&name).await.map(|manifest| (name, manifest));
            }
        }
        let (name, manifest) = result?;
        Ok((ImageReader::Remote(self.registry(&name).await?, name), manifest))
    }

    async fn manifest(&mut self, image: &Reference) -> Result<Manifest, ImageError> {
        let result = async { self.registry(image).await?.manifest(image).await }.await;
        // Remember the failure, to avoid the same timeout for every image.
        if let Err(ImageError::Unreachable { why, is_tls_failure, .. }) = &result {
            self.registries
                .insert(image.registry().to_owned(), Err((why.clone(), *is_tls_failure)));
        }
        result?.ok_or_else(|| missing_image_error(image))
    }

    async fn registry(&mut self, image: &Reference) -> Result<&Registry, ImageError> {
        let host = image.registry();
        if !self.registries.contains_key(host) {
            self.registries.insert(host.to_owned(), Ok(Registry::open(self.access, image).await?));
        }
        let unreachable = |(why, is_tls_failure): &(String, bool)| ImageError::Unreachable {
            registry: host.to_owned(),
            why: why.clone(),
            is_tls_failure: *is_tls_failure,
        };
        self.registries[host].as_ref().map_err(unreachable)
    }
}

/// Maps the names of a layout's images to their manifest digests. If two images have the same name, the first wins.
fn digests_by_name(layout: &ImageLayout) -> BTreeMap<String, Digest> {
    let digests = layout.images().iter().rev().flat_map(|image| {
        let image_names = image.names.iter().cloned().chain(image.full_names());
        image_names.filter_map(|name| {
            Some((names::parse_image(&name).ok()?.whole(), image.digest.clone()))
        })
    });
    digests.collect()
}

fn missing_image_error(image: &Reference) -> ImageError {
    ImageError::Missing { image: image.whole(), others: None }
}
