//! `multibeam images`

use std::io::Write as _;
use std::path::Path;

use multibeam_images::internal::mirror_release;
use multibeam_images::{
    ImageError, MirrorEvent, MirrorTarget, Mirrored, Mirroring, PlannedCopy, images_in, mirror,
    mirror_as, plan,
};
use multibeam_runner::suites::cache;
use multibeam_runner::suites::conformance::is_of_conformance;
use multibeam_runner::suites::images::{ImagesSuite, Needed, needed};
use multibeam_runner::suites::repo_list::Registries;
use serde_json::{Value, json};

use crate::args::{ImagesArgs, ImagesCommand, ImagesListArgs, ImagesMirrorArgs, ImagesOf};
use crate::error::{CliError, Exit, with_causes};
use crate::notices::notices;
use crate::terminal::{Meter, clean, count, note, print, say, size};

/// Version of the `--json` formats. New keys do not change it.
const FORMAT: u32 = 1;

/// Lists or copies images.
pub(super) async fn run(args: ImagesArgs) -> Result<Exit, CliError> {
    match args.command {
        ImagesCommand::List(args) => list(&args).await,
        ImagesCommand::Mirror(args) => copy(&args).await,
    }
}

async fn list(args: &ImagesListArgs) -> Result<Exit, CliError> {
    let ImagesOf { suite, release, registry, .. } = &args.of;
    let binary = match (suite, release) {
        (Some(binary), _) => binary.clone(),
        (None, Some(tag)) => ImagesSuite::fetch(tag, registry, None, &notices()).await?.binary,
        (None, None) => {
            let hint = "`--release v1.36.2` or `--suite ./e2e.test`";
            return Err(CliError::input("expected a suite").hint(hint));
        }
    };
    let Needed { images, untouched } = selected(&binary, &args.of).await?;
    if !args.json {
        tell(&untouched);
    }
    print(|out| {
        if args.json {
            let document = json!({"format": FORMAT, "images": images, "untouched": untouched});
            writeln!(out, "{document:#}")
        } else {
            images.iter().try_for_each(|image| writeln!(out, "{}", clean(image)))
        }
    })?;
    Ok(Exit::SUCCESS)
}

/// The images of a suite that the user means.
async fn selected(suite: &Path, of: &ImagesOf) -> Result<Needed, CliError> {
    let mut needed = needed(suite).await?;
    needed.images.retain(|image| !of.conformance || is_of_conformance(image));
    Ok(needed)
}

/// Says which images are left out.
fn tell(untouched: &[String]) {
    if !untouched.is_empty() {
        let names: Vec<_> = untouched.iter().map(|image| clean(image)).collect();
        note(format_args!(
            "without {}, which the suite expects to be missing or private",
            names.join(", ")
        ));
    }
}

/// The suite that the user means.
async fn suite(of: &ImagesOf, from: Option<&Path>) -> Result<Option<ImagesSuite>, CliError> {
    Ok(match (&of.suite, &of.release) {
        (Some(binary), _) => Some(ImagesSuite::local(binary, &of.registry).await?),
        (None, Some(tag)) => Some(ImagesSuite::fetch(tag, &of.registry, from, &notices()).await?),
        (None, None) => None,
    })
}

/// Where images are copied to.
enum To {
    Mirror(MirrorTarget),
    Own(Registries),
}

async fn copy(args: &ImagesMirrorArgs) -> Result<Exit, CliError> {
    let to = match args.to.as_str() {
        "" => To::Own(Registries::of_environment()?),
        to => To::Mirror(MirrorTarget::parse(to)?),
    };
    let (from, platforms) = (args.from.as_deref(), &args.platform);
    let suite = suite(&args.of, from).await?;
    let cache = cache::directory(&notices());
    let images = if !args.images.is_empty() {
        args.images.clone()
    } else if let Some(suite) = &suite {
        let Needed { mut images, untouched } = selected(&suite.binary, &args.of).await?;
        images.extend(suite.image(&cache)?);
        tell(&untouched);
        images
    } else if let Some(from) = &args.from {
        images_in(from, &cache)?
    } else {
        return Err(CliError::input("expected images to copy").hint(
            "`--release v1.36.2`, `--suite ./e2e.test`, `--from images.tar`, or their names",
        ));
    };
    let copies = match &to {
        To::Mirror(to) => plan(&images, to)?,
        To::Own(registries) => {
            let binary = suite.as_ref().map(|suite| suite.binary.as_path());
            registries.plan(&images, binary, &notices()).await?
        }
    };
    if args.dry_run {
        return planned(&copies, args.json);
    }
    let meter = Meter::default();
    let (copied, place) = match &to {
        To::Mirror(to) => {
            let what = Mirroring { images: &images, from, to, platforms, cache: &cache };
            let shown = |event: MirrorEvent<'_>| show(&meter, &event);
            let copied = match suite.and_then(|suite| suite.origin) {
                Some((source, tag)) => mirror_release(&what, &source, &tag, shown).await,
                None => mirror(&what, shown).await,
            };
            (copied?, args.to.as_str())
        }
        To::Own(_) => {
            let copied = mirror_as(&copies, from, platforms, &cache, |event| show(&meter, &event));
            (copied.await?, "your registries")
        }
    };
    let failed = copied.iter().filter(|one| one.result.is_err()).count();
    print(|out| {
        if args.json {
            let images: Vec<Value> = copied.iter().map(document).collect();
            writeln!(out, "{:#}", json!({"format": FORMAT, "images": images}))
        } else {
            let there = count(copied.len() - failed, "image");
            let failed = if failed > 0 { format!(", {failed} failed") } else { String::new() };
            writeln!(out, "{there} in {}{failed}", clean(place))
        }
    })?;
    if copied.iter().any(|one| matches!(one.result, Err(ImageError::Blocked { .. }))) {
        return Ok(Exit::ENVIRONMENT);
    }
    Ok(if failed > 0 { Exit::FAILED } else { Exit::SUCCESS })
}

fn planned(planned: &[PlannedCopy], is_json: bool) -> Result<Exit, CliError> {
    print(|out| {
        if is_json {
            let images: Vec<Value> = planned
                .iter()
                .map(|one| json!({"image": one.image, "to": one.to, "status": "planned"}))
                .collect();
            writeln!(out, "{:#}", json!({"format": FORMAT, "images": images}))
        } else {
            planned
                .iter()
                .try_for_each(|one| writeln!(out, "{} -> {}", clean(&one.image), clean(&one.to)))
        }
    })?;
    Ok(Exit::SUCCESS)
}

/// Shows how far an image is, and a line for each that has ended.
fn show(meter: &Meter, event: &MirrorEvent<'_>) {
    match event {
        MirrorEvent::Begun { image } => meter.show(|| clean(image)),
        MirrorEvent::Copying { image, done, total } => {
            meter.show(|| format!("{}: {} of {}", clean(image), size(*done), size(*total)));
        }
        MirrorEvent::Ended { mirrored } => {
            meter.clear();
            let image = clean(&mirrored.image);
            match &mirrored.result {
                Ok(0) => say(format_args!("{image}: there already")),
                Ok(sent) => say(format_args!("{image}: copied, {}", size(*sent))),
                Err(error) => say(format_args!("{image}: failed: {}", clean(&with_causes(error)))),
            }
        }
    }
}

/// An image as JSON.
fn document(one: &Mirrored) -> Value {
    let (status, sent, error) = match &one.result {
        Ok(0) => ("there", 0, None),
        Ok(sent) => ("copied", *sent, None),
        Err(error) => ("failed", 0, Some(with_causes(error))),
    };
    json!({"image": one.image, "to": one.to, "status": status, "sentBytes": sent, "error": error})
}
