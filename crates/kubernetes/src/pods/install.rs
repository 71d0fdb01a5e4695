//! Copies the `multibeam` binary into a pod. If it cannot start with the image's libraries, this host's are copied too.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use tokio::time::timeout;

use super::binary::{CompressedFile, WorkerBinary, WorkerBinaryError, compress_file};
use super::exec::{self, ExecOutcome};
use super::lifecycle::{PodError, RunPods};
use crate::client::ClusterError;

/// The pod directory for the suite's input files. Each file's absolute path on the user's host is appended to it.
pub const POD_INPUTS_DIR: &str = "/run/multibeam/inputs";

/// How long it may take to copy a file into a pod.
const COPY_TIMEOUT: Duration = Duration::from_secs(10 * 60);

/// The timeout for commands that copy no file.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(60);

/// How often to attempt the installation if the connection breaks or a command times out.
const MAX_ATTEMPTS: u32 = 3;

/// Succeeds if the binary is already in the pod.
const IS_INSTALLED_SCRIPT: &str = "test -x multibeam";

/// Unpacks a file from standard input and checks that it is complete. The arguments are its packed size, its
/// SHA-256, and its name.
const UNPACK_SCRIPT: &str = r#"mkdir -p "./${3%"${3##*/}"}"
head -c "$1" | gzip -dc > "$3"
echo "$2  $3" | sha256sum -c - > /dev/null
chmod 755 "$3""#;

/// Checks that the binary, which was uploaded as `new`, runs. Then renames it to `multibeam`, the file that the pod's
/// entrypoint waits for.
const ACTIVATE_SCRIPT: &str = "./new --version > /dev/null\nmv new multibeam";

/// Moves the binary into the library directory.
const MOVE_TO_LIBRARIES_SCRIPT: &str = "mkdir -p multibeam.lib\nmv new multibeam.lib/multibeam";

/// A script, and the file for its standard input.
type Step<'a> = (&'static str, Option<&'a CompressedFile>);

impl RunPods {
    /// Copies the binary into a running pod, whose entrypoint then starts it. Does nothing if it is already installed.
    /// It also copies `inputs` into [`POD_INPUTS_DIR`]. `inputs` maps each file's absolute
    /// path on this host to its content.
    ///
    /// # Errors
    /// If the binary does not run in the pod, or the connection breaks repeatedly.
    pub async fn install(
        &self,
        pod: &str,
        image: &str,
        binary: &WorkerBinary,
        inputs: &BTreeMap<String, Vec<u8>>,
    ) -> Result<(), PodError> {
        let mut outcome = ExecOutcome::Unknown;
        for _ in 0..MAX_ATTEMPTS {
            outcome = self.try_to_install(pod, binary, inputs).await?;
            if outcome != ExecOutcome::Unknown {
                break;
            }
        }
        let why = match outcome {
            ExecOutcome::Succeeded => return Ok(()),
            ExecOutcome::Failed(why) => why,
            ExecOutcome::Unknown => "the connection to the pod broke".to_owned(),
        };
        Err(PodError::NotInstalled {
            cluster: self.cluster_name().to_owned(),
            image: image.to_owned(),
            why,
        })
    }

    async fn try_to_install(
        &self,
        pod: &str,
        binary: &WorkerBinary,
        inputs: &BTreeMap<String, Vec<u8>>,
    ) -> Result<ExecOutcome, PodError> {
        match self.run_scripts(pod, &[(IS_INSTALLED_SCRIPT, None)]).await? {
            ExecOutcome::Failed(_) => {}
            other => return Ok(other),
        }
        let inputs = inputs.iter().map(|(path, content)| {
            compress_file(format!("inputs{path}"), content)
                .map_err(|source| WorkerBinaryError::Unreadable { path: path.into(), source })
        });
        let inputs = inputs.collect::<Result<Vec<_>, _>>()?;
        let files = inputs.iter().chain([binary.compressed().await?]);
        let steps: Vec<Step<'_>> = files.map(|file| (UNPACK_SCRIPT, Some(file))).collect();
        match self.run_scripts(pod, &steps).await? {
            ExecOutcome::Succeeded => self.activate(pod, binary).await,
            other => Ok(other),
        }
    }

    /// Tests and activates the uploaded binary. If it does not run with the image's libraries, uploads this host's
    /// libraries and tries again.
    async fn activate(&self, pod: &str, binary: &WorkerBinary) -> Result<ExecOutcome, PodError> {
        let without_libraries = self.run_scripts(pod, &[(ACTIVATE_SCRIPT, None)]).await?;
        if !matches!(without_libraries, ExecOutcome::Failed(_))
            || binary.libraries().await?.is_empty()
        {
            return Ok(without_libraries);
        }
        let mut steps = vec![(MOVE_TO_LIBRARIES_SCRIPT, None)];
        steps.extend(binary.libraries().await?.iter().map(|file| (UNPACK_SCRIPT, Some(file))));
        steps.push((ACTIVATE_SCRIPT, None));
        Ok(self.run_scripts(pod, &steps).await?)
    }

    /// Runs scripts in the directory of the worker, until one fails.
    async fn run_scripts(
        &self,
        pod: &str,
        steps: &[Step<'_>],
    ) -> Result<ExecOutcome, ClusterError> {
        let pods = self.api();
        for (script, file) in steps {
            let script = format!("set -e\ncd {}\n{script}", super::objects::WORKER_DIR);
            let input = file.map_or_else(Bytes::new, |file| file.bytes.clone());
            let size = input.len().to_string();
            let mut command = vec!["/bin/sh", "-c", &script, "install"];
            command.extend(file.iter().flat_map(|file| [size.as_str(), &file.sha256, &file.name]));
            let limit = if file.is_some() { COPY_TIMEOUT } else { COMMAND_TIMEOUT };
            let outcome = timeout(limit, exec::run_with_input(&pods, pod, &command, input)).await;
            let outcome = async { outcome.unwrap_or(Ok(ExecOutcome::Unknown)) };
            match self.with_error_context("run a command in a worker pod", outcome).await? {
                ExecOutcome::Succeeded => {}
                other => return Ok(other),
            }
        }
        Ok(ExecOutcome::Succeeded)
    }
}
