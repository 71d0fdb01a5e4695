//! Where images are copied from.

use std::collections::BTreeMap;
use std::path::Path;

use oci_spec::distribution::Reference;

use crate::error::ImageError;
use crate::layout::Layout;
use crate::manifest::{Digest, Manifest};
use crate::names;
use crate::registry::{Registry, RegistryAccess};
use crate::source::SuiteSource;
use crate::store::Image;
use crate::suite::binaries;

/// The places in which an image is looked for, in the order of the fields.
pub(super) struct Sources<'a> {
    /// Each with the manifests of its images, by their whole names.
    layouts: Vec<(Layout, BTreeMap<String, Digest>)>,
    /// The mirror that the suite is from.
    mirror: Option<&'a str>,
    /// Whether the registry in the name of an image may be asked.
    asks_origin: bool,
    access: &'a RegistryAccess,
    /// The registries that were asked before, by host, or why they cannot be reached.
    registries: BTreeMap<String, Result<Registry, String>>,
}

impl<'a> Sources<'a> {
    /// `from` takes the place of the images' own registries. `suite` is the source and the tag of the conformance image.
    pub(super) fn open(
        access: &'a RegistryAccess,
        from: Option<&Path>,
        suite: Option<(&'a SuiteSource, &str)>,
        scratch: &Path,
    ) -> Result<Self, ImageError> {
        let (mut paths, mut mirror) = (Vec::from_iter(from.map(|path| (path, None))), None);
        match suite.filter(|(source, _)| binaries(source).is_none()) {
            Some((SuiteSource::Registry(name), _)) if name != names::OFFICIAL => {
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
            std::fs::create_dir(&unpacked).map_err(ImageError::write(&unpacked))?;
            let layout = Layout::open(path, &unpacked)?;
            let mut named = by_name(&layout);
            if let Some(tag) = tag {
                let (name, digest) = layout.suite(tag)?;
                named.insert(names::image(&name)?.whole(), digest.clone());
            }
            layouts.push((layout, named));
        }
        let (asks_origin, registries) = (from.is_none(), BTreeMap::new());
        Ok(Self { layouts, mirror, asks_origin, access, registries })
    }

    /// Finds an image. If no place has it, the error is that of the last one.
    pub(super) async fn find(
        &mut self,
        image: &Reference,
    ) -> Result<(Image<'_>, Manifest), ImageError> {
        let name = image.whole();
        if let Some(at) = self.layouts.iter().position(|(_, named)| named.contains_key(&name)) {
            let (layout, named) = &self.layouts[at];
            return Ok((Image::Local(layout), layout.manifest(&named[&name])?));
        }
        let mirrored = self.mirror.map(|mirror| names::in_mirror(image, mirror));
        let mut found = Err(missing(image));
        for name in mirrored.into_iter().chain(self.asks_origin.then(|| image.clone())) {
            if found.is_err() {
                found = self.manifest(&name).await.map(|manifest| (name, manifest));
            }
        }
        let (name, manifest) = found?;
        Ok((Image::Remote(self.registry(&name).await?, name), manifest))
    }

    async fn manifest(&mut self, image: &Reference) -> Result<Manifest, ImageError> {
        let found = async { self.registry(image).await?.manifest(image).await }.await;
        // Nobody wants to wait for it once more for each image.
        if let Err(ImageError::Unreachable { why, .. }) = &found {
            self.registries.insert(image.registry().to_owned(), Err(why.clone()));
        }
        found?.ok_or_else(|| missing(image))
    }

    async fn registry(&mut self, image: &Reference) -> Result<&Registry, ImageError> {
        let host = image.registry();
        if !self.registries.contains_key(host) {
            self.registries.insert(host.to_owned(), Ok(Registry::open(self.access, image).await?));
        }
        let unreachable =
            |why: &String| ImageError::Unreachable { registry: host.to_owned(), why: why.clone() };
        self.registries[host].as_ref().map_err(unreachable)
    }
}

/// Of two images with one name, the first counts.
fn by_name(layout: &Layout) -> BTreeMap<String, Digest> {
    let named = layout.images().iter().rev().flat_map(|image| {
        let all = image.names.iter().cloned().chain(image.whole_names());
        all.filter_map(|name| Some((names::image(&name).ok()?.whole(), image.digest.clone())))
    });
    named.collect()
}

fn missing(image: &Reference) -> ImageError {
    ImageError::Missing { image: image.whole(), others: String::new() }
}
