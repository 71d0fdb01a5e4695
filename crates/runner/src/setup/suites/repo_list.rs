//! Supports the custom registry settings of Kubernetes' suite: a list in the file `KUBE_TEST_REPO_LIST`, or a single
//! repository for all images in `KUBE_TEST_REPO`.

use std::collections::BTreeMap;
use std::path::Path;

use multibeam_images::{PlannedCopy, apply_repo_list};
use multibeam_model::run::RunSpec;
use multibeam_support::error::Error;
use multibeam_support::files::read_text;
use multibeam_support::notice::Notices;
use multibeam_text::count;

use super::query::query_suite_with_env;

/// The environment variable with the path of the registry list.
pub const REPO_LIST_ENV: &str = "KUBE_TEST_REPO_LIST";

/// The environment variable with the single repository for all images.
pub const REPO_ENV: &str = "KUBE_TEST_REPO";

/// With a single repository, the suite puts up to this many characters of an image's name into its tag.
const TAG_NAME_LENGTH: usize = 95;

/// The length of the hash that the suite appends to a tag, including the leading dash.
const TAG_HASH_LENGTH: usize = 17;

/// Where the suite looks for its images.
#[derive(Debug)]
pub enum Registries {
    /// The entries of a list.
    List(BTreeMap<String, String>),
    /// The repository that has all images.
    Repository(String),
}

impl Registries {
    /// The registries that the environment names.
    ///
    /// # Errors
    /// When both variables are set, neither is set, or the value is invalid.
    pub fn of_environment() -> Result<Self, Error> {
        match (non_empty_env(REPO_LIST_ENV), non_empty_env(REPO_ENV)) {
            (Some(file), None) => {
                let list = serde_saphyr::from_str(&read_text(Path::new(&file))?);
                list.map(Self::List).map_err(|_| {
                    Error::input(format!("expected a list of registries in {file}"))
                        .hint("each line is like `gcRegistry: registry.example.com/k8s`")
                })
            }
            (None, Some(repository)) => {
                check_repository(&repository).map(|()| Self::Repository(repository))
            }
            (Some(_), Some(_)) => {
                Err(Error::input(format!("expected {REPO_LIST_ENV} or {REPO_ENV}, not both")))
            }
            (None, None) => Err(Error::input("expected a destination for the images").hint(
                format!("name a registry, a directory, or an archive, or set {REPO_LIST_ENV}"),
            )),
        }
    }

    /// Plans where to copy each image of a suite. Images whose names do not change are omitted, with a note.
    ///
    /// # Errors
    /// With a single repository, when the suite is missing or cannot be queried for the new names.
    pub async fn plan_copies(
        &self,
        images: &[String],
        suite: Option<&Path>,
        notices: &Notices,
    ) -> Result<Vec<PlannedCopy>, Error> {
        let names: Vec<String> = match self {
            Self::List(list) => images.iter().map(|image| apply_repo_list(image, list)).collect(),
            Self::Repository(repository) => {
                // Ask the suite for the new names, because each tag contains an image number that is internal to the
                // suite.
                let suite = suite.ok_or_else(|| {
                    Error::input(format!("{REPO_ENV} needs the suite"))
                        .hint("use --release or --suite")
                })?;
                let output =
                    query_suite_with_env(suite, "--list-images", &[(REPO_ENV, repository)]).await?;
                let listed = String::from_utf8_lossy(&output.stdout);
                images.iter().map(|image| name_in_repository(image, &listed).to_owned()).collect()
            }
        };
        let copies = images.iter().cloned().zip(names).map(|(image, to)| PlannedCopy { image, to });
        let (unchanged, moved): (Vec<_>, Vec<_>) = copies.partition(|copy| copy.image == copy.to);
        if let Some(PlannedCopy { image, .. }) = unchanged.first() {
            let number = count(unchanged.len(), "image");
            notices.note(format_args!(
                "not copied, because they have no destination: {number}, such as {image}"
            ));
        }
        Ok(moved)
    }
}

/// Copies the registry variables from the environment into a local run, so that they also apply in worker pods, in the
/// suite's working directory, and after a resume.
pub(crate) fn apply_environment(run: &mut RunSpec, notices: &Notices) -> Result<(), Error> {
    for suite in run.targets.iter_mut().map(|target| &mut target.suite) {
        // A mirror in the run file takes precedence over the environment.
        let has_mirror = suite.images.repo_list.is_some();
        for name in
            [REPO_LIST_ENV, REPO_ENV].into_iter().filter(|name| *name == REPO_ENV || !has_mirror)
        {
            if let Some(value) = non_empty_env(name) {
                suite.env.entry(name.to_owned()).or_insert(value);
            }
        }
        if let Some(repository) = suite.env.get(REPO_ENV).filter(|value| !value.is_empty()) {
            check_repository(repository)?;
        }
        // If the variable holds a URL, leave it alone: the suite downloads the list itself.
        let file = suite
            .env
            .get_mut(REPO_LIST_ENV)
            .filter(|value| !value.is_empty() && !value.contains("://"));
        let Some(file) = file else { continue };
        match read_text(Path::new(file)) {
            Ok(list) => suite.images.repo_list = Some(list),
            // The path may exist only in the pods' image, or be relative to the suite's working directory.
            Err(error) => {
                notices.warn(format_args!(
                    "{REPO_LIST_ENV} is passed to the suite unchecked: {}",
                    error.message()
                ));
                continue;
            }
        }
        if run.pods.is_some() {
            suite.env.remove(REPO_LIST_ENV);
        } else if let Ok(path) = std::path::absolute(&*file) {
            *file = path.to_string_lossy().into_owned();
        }
    }
    Ok(())
}

/// The busybox image that the suite of a minor release uses. Using exactly this image ensures that a mirror of the
/// suite's images has it. `list` is the text of a registry list.
pub(crate) fn busybox_image(minor: Option<(u32, u32)>, list: Option<&str>) -> String {
    let tag = if minor.is_some_and(|minor| minor < (1, 34)) { "1.36.1-1" } else { "1.37.0-1" };
    let list = list.and_then(|list| serde_saphyr::from_str(list).ok()).unwrap_or_default();
    apply_repo_list(&format!("registry.k8s.io/e2e-test-images/busybox:{tag}"), &list)
}

/// Whether the environment names registries.
pub(crate) fn is_set_in_environment() -> bool {
    non_empty_env(REPO_LIST_ENV).or_else(|| non_empty_env(REPO_ENV)).is_some()
}

fn non_empty_env(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty())
}

/// Rejects a repository without a path, which would make the suite panic.
fn check_repository(repository: &str) -> Result<(), Error> {
    repository.contains('/').then_some(()).ok_or_else(|| {
        Error::input(format!("expected a repository in {REPO_ENV}, got {repository:?}"))
            .hint(format!("add a path, such as {repository}/e2e"))
    })
}

/// Finds the new name of `image` among the lines of `listed`, or returns `image`. Tags have the form
/// `e2e-NUMBER-NAME-HASH`.
fn name_in_repository<'a>(image: &'a str, listed: &'a str) -> &'a str {
    let words = image.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
    let name = words.filter(|word| !word.is_empty()).collect::<Vec<_>>().join("-");
    let name = &name[name.len().saturating_sub(TAG_NAME_LENGTH)..];
    let name_in = |line: &'a str| {
        let (_, name_and_hash) = line.rsplit_once(":e2e-")?.1.split_once('-')?;
        name_and_hash.get(..name_and_hash.len().checked_sub(TAG_HASH_LENGTH)?)
    };
    listed.lines().find(|line| name_in(line) == Some(name)).unwrap_or(image)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_image_is_found_by_its_name_in_the_tag() {
        let listed = "r.example/all:e2e-27-registry-k8s-io-pause-3-10-1-a6__nK-VRxiifU0Z\n\
                      r.example/all:e2e-28-registry-k8s-io-pause-3-10-b3MYAwZ_MelO9baY\n";
        let lines: Vec<&str> = listed.lines().collect();
        assert_eq!(name_in_repository("registry.k8s.io/pause:3.10.1", listed), lines[0]);
        assert_eq!(name_in_repository("registry.k8s.io/pause:3.10", listed), lines[1]);
        assert_eq!(name_in_repository("k8s.io/pause:3.10", listed), "k8s.io/pause:3.10");
    }
}
