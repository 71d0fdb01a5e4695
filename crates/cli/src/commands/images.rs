//! `multibeam images`: lists a suite's container images, or copies them to a mirror.

use std::io::Write as _;
use std::path::Path;

use multibeam_images::{
    ImageError, MirrorEvent, MirrorOutcome, MirrorRequest, MirrorTarget, PlannedCopy, images_in,
    mirror, mirror_planned, mirror_release, plan_copies,
};
use multibeam_runner::suites::conformance::is_conformance_image;
use multibeam_runner::suites::images::{SuiteImageList, SuiteWithOrigin, list_suite_images};
use multibeam_runner::suites::repo_list::Registries;
use multibeam_support::cache;
use multibeam_text::format_error_chain;
use serde_json::{Value, json};

use crate::args::{ImagesArgs, ImagesCommand, ImagesListArgs, ImagesMirrorArgs, ImagesOf};
use crate::error::{CliError, Exit};
use crate::notices::stderr_notices;
use crate::terminal::{
    ProgressMeter, count, format_byte_size, print, print_message, print_note, sanitize_line,
};

/// Version of the `--json` formats. New keys do not change it.
const JSON_FORMAT_VERSION: u32 = 1;

/// Lists or copies images.
pub(super) async fn run(args: ImagesArgs) -> Result<Exit, CliError> {
    match args.command {
        ImagesCommand::List(args) => list(&args).await,
        ImagesCommand::Mirror(args) => mirror_images(&args).await,
    }
}

/// Prints the images of the suite that `--suite` or `--release` selects.
async fn list(args: &ImagesListArgs) -> Result<Exit, CliError> {
    let ImagesOf { suite, release, registry, .. } = &args.of;
    let binary = match (suite, release) {
        (Some(binary), _) => binary.clone(),
        (None, Some(tag)) => {
            SuiteWithOrigin::fetch(tag, registry, None, &stderr_notices()).await?.binary
        }
        (None, None) => {
            let hint = "`--release v1.36.2` or `--suite ./e2e.test`";
            return Err(CliError::input("expected a suite").hint(hint));
        }
    };
    let SuiteImageList { images, untouched: skipped } = selected_images(&binary, &args.of).await?;
    if !args.json {
        note_skipped(&skipped);
    }
    print(|out| {
        if args.json {
            let document =
                json!({"format": JSON_FORMAT_VERSION, "images": images, "untouched": skipped});
            writeln!(out, "{document:#}")
        } else {
            images.iter().try_for_each(|image| writeln!(out, "{}", sanitize_line(image)))
        }
    })?;
    Ok(Exit::SUCCESS)
}

/// The images that a suite needs, filtered by `--conformance`.
async fn selected_images(suite: &Path, args: &ImagesOf) -> Result<SuiteImageList, CliError> {
    let mut image_list = list_suite_images(suite).await?;
    image_list.images.retain(|image| !args.conformance || is_conformance_image(image));
    Ok(image_list)
}

/// Tells the user which images are left out because the suite expects them to be missing or private.
fn note_skipped(skipped: &[String]) {
    if !skipped.is_empty() {
        let names: Vec<_> = skipped.iter().map(|image| sanitize_line(image)).collect();
        print_note(format_args!(
            "without {}, which the suite expects to be missing or private",
            names.join(", ")
        ));
    }
}

/// The suite that `--suite` or `--release` names, if any. `from` is the directory or archive of images given with
/// `--from`.
async fn resolve_suite(
    args: &ImagesOf,
    from: Option<&Path>,
) -> Result<Option<SuiteWithOrigin>, CliError> {
    Ok(match (&args.suite, &args.release) {
        (Some(binary), _) => Some(SuiteWithOrigin::local(binary, &args.registry).await?),
        (None, Some(tag)) => {
            Some(SuiteWithOrigin::fetch(tag, &args.registry, from, &stderr_notices()).await?)
        }
        (None, None) => None,
    })
}

/// Where images are copied to.
enum CopyDestination {
    /// The registry, directory, or archive given on the command line.
    Mirror(MirrorTarget),
    /// The registries that `KUBE_TEST_REPO_LIST` or `KUBE_TEST_REPO` names.
    UserRegistries(Registries),
}

/// Runs `multibeam images mirror`. It copies the images named on the command line, or else the suite's images, or else
/// all images in `--from`.
async fn mirror_images(args: &ImagesMirrorArgs) -> Result<Exit, CliError> {
    let destination = match args.to.as_str() {
        "" => CopyDestination::UserRegistries(Registries::of_environment()?),
        destination => CopyDestination::Mirror(MirrorTarget::parse(destination)?),
    };
    let from = args.from.as_deref();
    let platforms = &args.platform;
    let suite = resolve_suite(&args.of, from).await?;
    let cache = cache::directory(&stderr_notices());
    let images = if !args.images.is_empty() {
        args.images.clone()
    } else if let Some(suite) = &suite {
        let SuiteImageList { mut images, untouched: skipped } =
            selected_images(&suite.binary, &args.of).await?;
        images.extend(suite.image(&cache)?);
        note_skipped(&skipped);
        images
    } else if let Some(from) = &args.from {
        images_in(from, &cache)?
    } else {
        return Err(CliError::input("expected images to copy").hint(
            "`--release v1.36.2`, `--suite ./e2e.test`, `--from images.tar`, or their names",
        ));
    };
    let copies = match &destination {
        CopyDestination::Mirror(destination) => plan_copies(&images, destination)?,
        CopyDestination::UserRegistries(registries) => {
            let binary = suite.as_ref().map(|suite| suite.binary.as_path());
            registries.plan_copies(&images, binary, &stderr_notices()).await?
        }
    };
    if args.dry_run {
        return print_plan(&copies, args.json);
    }
    let meter = ProgressMeter::default();
    let (outcomes, destination_name) = match &destination {
        CopyDestination::Mirror(destination) => {
            let request =
                MirrorRequest { images: &images, from, to: destination, platforms, cache: &cache };
            let on_event = |event: MirrorEvent<'_>| show_progress(&meter, &event);
            let outcomes = match suite.and_then(|suite| suite.origin) {
                Some((source, tag)) => mirror_release(&request, &source, &tag, on_event).await,
                None => mirror(&request, on_event).await,
            };
            (outcomes?, args.to.as_str())
        }
        CopyDestination::UserRegistries(_) => {
            let outcomes = mirror_planned(&copies, from, platforms, &cache, |event| {
                show_progress(&meter, &event)
            });
            (outcomes.await?, "your registries")
        }
    };
    let failed = outcomes.iter().filter(|outcome| outcome.result.is_err()).count();
    print(|out| {
        if args.json {
            let images: Vec<Value> = outcomes.iter().map(image_json).collect();
            writeln!(out, "{:#}", json!({"format": JSON_FORMAT_VERSION, "images": images}))
        } else {
            let succeeded = count(outcomes.len() - failed, "image");
            let failed = if failed > 0 { format!(", {failed} failed") } else { String::new() };
            writeln!(out, "{succeeded} in {}{failed}", sanitize_line(destination_name))
        }
    })?;
    if outcomes.iter().any(|outcome| matches!(outcome.result, Err(ImageError::Blocked { .. }))) {
        return Ok(Exit::ENVIRONMENT);
    }
    Ok(if failed > 0 { Exit::FAILED } else { Exit::SUCCESS })
}

fn print_plan(planned: &[PlannedCopy], is_json: bool) -> Result<Exit, CliError> {
    print(|out| {
        if is_json {
            let images: Vec<Value> = planned
                .iter()
                .map(|entry| json!({"image": entry.image, "to": entry.to, "status": "planned"}))
                .collect();
            writeln!(out, "{:#}", json!({"format": JSON_FORMAT_VERSION, "images": images}))
        } else {
            planned.iter().try_for_each(|entry| {
                writeln!(out, "{} -> {}", sanitize_line(&entry.image), sanitize_line(&entry.to))
            })
        }
    })?;
    Ok(Exit::SUCCESS)
}

/// Shows the progress of the current image, and prints a line for each finished image.
fn show_progress(meter: &ProgressMeter, event: &MirrorEvent<'_>) {
    match event {
        MirrorEvent::Begun { image } => meter.show(|| sanitize_line(image)),
        MirrorEvent::Copying { image, done, total } => {
            meter.show(|| {
                format!(
                    "{}: {} of {}",
                    sanitize_line(image),
                    format_byte_size(*done),
                    format_byte_size(*total)
                )
            });
        }
        MirrorEvent::Ended { mirrored } => {
            meter.clear();
            let image = sanitize_line(&mirrored.image);
            match &mirrored.result {
                Ok(0) => print_message(format_args!("{image}: there already")),
                Ok(sent) => {
                    print_message(format_args!("{image}: copied, {}", format_byte_size(*sent)))
                }
                Err(error) => print_message(format_args!(
                    "{image}: failed: {}",
                    sanitize_line(&format_error_chain(error))
                )),
            }
        }
    }
}

fn image_json(outcome: &MirrorOutcome) -> Value {
    let (status, sent, error) = match &outcome.result {
        Ok(0) => ("there", 0, None),
        Ok(sent) => ("copied", *sent, None),
        Err(error) => ("failed", 0, Some(format_error_chain(error))),
    };
    json!({"image": outcome.image, "to": outcome.to, "status": status, "sentBytes": sent, "error": error})
}
