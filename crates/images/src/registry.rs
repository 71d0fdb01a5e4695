//! Talking to a registry.

mod access;
mod download;
mod fault;
mod host;
mod http;
mod login;
mod push;
mod session;
mod tls;
pub(crate) mod web;

use std::time::Duration;

use oci_spec::distribution::Reference;
use reqwest::header::{ACCEPT, HeaderName};
use reqwest::{Method, RequestBuilder};
use serde::Deserialize;
use sha2::{Digest as _, Sha512};
use tokio::time::timeout;

use crate::error::ImageError;
use crate::limits::JSON;
use crate::manifest::{DOCKER_IMAGE, DOCKER_INDEX, Digest, IMAGE, INDEX, Manifest};
pub use access::RegistryAccess;
use fault::{Fault, Kind, Tries};
use http::{body, header};
use session::{Scope, Session};

/// How long a registry may be silent.
const SILENCE: Duration = Duration::from_secs(30);

/// The shortest pause that the user is told of.
const LONG_PAUSE: Duration = Duration::from_secs(5);

/// How many tags are asked for at once, and how often.
const TAGS: usize = 1000;
const TAG_PAGES: usize = 20;

/// The size of a list of tags. Some registries send all of them at once, with their manifests.
const TAG_LIST: u64 = 16 << 20;

/// A registry, with the login that this user has.
pub(crate) struct Registry {
    session: Session,
}

impl Registry {
    /// Connects to the registry of an image.
    pub(crate) async fn open(
        access: &RegistryAccess,
        image: &Reference,
    ) -> Result<Self, ImageError> {
        let registry = Self { session: Session::new(access, image.registry())? };
        let greeted = registry.ask(|| registry.session.base()).await.map(drop);
        greeted.map_err(|fault| registry.error(image, fault))?;
        // Here, a helper program has more time than a request has.
        registry.session.logins().await;
        Ok(registry)
    }

    /// Reads a manifest, by tag or by digest.
    pub(crate) async fn manifest(&self, image: &Reference) -> Result<Option<Manifest>, ImageError> {
        let types = [INDEX, DOCKER_INDEX, IMAGE, DOCKER_IMAGE].join(", ");
        let fill = |request: RequestBuilder| request.header(ACCEPT, &types);
        let (path, scope) = (manifest_path(image), Scope::Pull(image.repository()));
        let pull = || async {
            let response = self.session.send(Method::GET, &path, scope, &fill).await?;
            let announced = header(&response, HeaderName::from_static("docker-content-digest"));
            Ok((announced.map(str::to_owned), body(response, JSON).await?))
        };
        let Some((announced, bytes)) = self.found(image, self.ask(pull).await)? else {
            return Ok(None);
        };
        if let Some(expected) = image.digest().or(announced.as_deref()) {
            let found = if expected.starts_with("sha512:") {
                format!("sha512:{}", hex::encode(Sha512::digest(&bytes)))
            } else {
                Digest::from_content(&bytes).to_string()
            };
            if found != expected {
                let (what, expected) = (image.whole(), expected.to_owned());
                return Err(ImageError::Digest { what, expected, found });
            }
        }
        Manifest::read(&image.whole(), bytes).map(Some)
    }

    /// The tags of an image. Without any, the registry does not have it.
    pub(crate) async fn tags(&self, image: &Reference) -> Result<Vec<String>, ImageError> {
        #[derive(Deserialize)]
        struct Page {
            tags: Option<Vec<String>>,
        }
        let path = format!("{}/tags/list?n={TAGS}", image.repository());
        let scope = Scope::Pull(image.repository());
        let mut all: Vec<String> = Vec::new();
        for _ in 0..TAG_PAGES {
            let last: Vec<_> = all.last().map(|last| ("last", last.clone())).into_iter().collect();
            let fill = |request: RequestBuilder| request.query(&last);
            let list = || async {
                let response = self.session.send(Method::GET, &path, scope, &fill).await?;
                let page = serde_json::from_slice::<Page>(&body(response, TAG_LIST).await?);
                page.map_err(|_| Fault::new(Kind::Other, "expected a list of tags"))
            };
            let page = self.found(image, self.ask(list).await)?;
            let tags = page.and_then(|page| page.tags).unwrap_or_default();
            // Some registries ignore the limit, and would send the same page again.
            let is_last = tags.len() != TAGS;
            all.extend(tags);
            if is_last {
                break;
            }
        }
        Ok(all)
    }

    /// Whether the registry has a blob that this user can pull.
    pub(crate) async fn serves(
        &self,
        image: &Reference,
        blob: &Digest,
    ) -> Result<bool, ImageError> {
        self.has_blob(image, blob, Scope::Pull(image.repository())).await
    }

    async fn has_blob(
        &self,
        image: &Reference,
        blob: &Digest,
        scope: Scope<'_>,
    ) -> Result<bool, ImageError> {
        let path = blob_path(image, blob);
        let plain = |request: RequestBuilder| request;
        match self.ask(|| self.session.send(Method::HEAD, &path, scope, &plain)).await {
            Ok(_) => Ok(true),
            Err(fault) => match fault.kind {
                // The answer to HEAD has no text. If it is a refusal, that of the next request says why.
                Kind::Gone | Kind::Refused | Kind::Blocked | Kind::Other => Ok(false),
                _ => Err(self.error(image, fault)),
            },
        }
    }

    /// Asks until there is an answer, or asking again does not help.
    async fn ask<T, F>(&self, call: impl Fn() -> F) -> Result<T, Fault>
    where
        F: Future<Output = Result<T, Fault>>,
    {
        let mut tries = Tries::default();
        loop {
            match timeout(SILENCE, call()).await {
                Ok(Ok(answer)) => return Ok(answer),
                Ok(Err(fault)) => self.pause(&mut tries, fault).await?,
                Err(_) => self.pause(&mut tries, Fault::silent(Kind::Slow, SILENCE)).await?,
            }
        }
    }

    /// Waits for the next try, or gives the fault back if there is none.
    async fn pause(&self, tries: &mut Tries, fault: Fault) -> Result<(), Fault> {
        let Some(pause) = tries.pause_after(fault.kind) else { return Err(fault) };
        if pause >= LONG_PAUSE {
            let (host, seconds) = (&self.session.host, pause.as_secs());
            tracing::warn!("waiting {seconds} s for the registry {host}: {}", fault.why);
        }
        (self.session.access.sleep)(pause).await;
        Ok(())
    }

    /// `None` says that there is no such thing.
    fn found<T>(
        &self,
        image: &Reference,
        answer: Result<T, Fault>,
    ) -> Result<Option<T>, ImageError> {
        match answer {
            Ok(answer) => Ok(Some(answer)),
            Err(fault) if fault.kind == Kind::Gone => Ok(None),
            Err(fault) => Err(self.error(image, fault)),
        }
    }

    fn error(&self, image: &Reference, Fault { kind, why }: Fault) -> ImageError {
        let problem = self.session.login_problem(image.repository());
        let (registry, image) = (self.session.host.clone(), image.whole());
        match kind {
            Kind::Unreachable | Kind::Slow | Kind::Untrusted | Kind::NoTls => {
                ImageError::Unreachable { registry, why }
            }
            Kind::Refused => {
                ImageError::Refused { registry, image, login: format!("{problem}: {why}") }
            }
            Kind::Blocked => ImageError::Blocked { registry, image, why },
            Kind::Gone | Kind::Throttled(_) | Kind::Busy | Kind::Cut | Kind::Other => {
                ImageError::Registry { registry, image, why }
            }
        }
    }
}

fn manifest_path(image: &Reference) -> String {
    let name = image.digest().or(image.tag()).unwrap_or("latest");
    format!("{}/manifests/{name}", image.repository())
}

fn blob_path(image: &Reference, blob: &Digest) -> String {
    format!("{}/blobs/{blob}", image.repository())
}
