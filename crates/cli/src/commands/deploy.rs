//! `multibeam deploy`: generates Kubernetes manifests and certificates for the services.

use multibeam_runs::grpc::site::apply_commands;
use multibeam_services::deploy::{DeployOptions, GeneratedSite};
use multibeam_text::join_with_and;
use multibeam_text::shell::flag_with_value;

use crate::args::DeployArgs;
use crate::error::{CliError, Exit};
use crate::notices::stderr_notices;
use crate::terminal::print_text;

/// Writes the manifests and certificates to the output directory, and prints the commands to run next.
pub(super) async fn run(args: DeployArgs) -> Result<Exit, CliError> {
    let DeployArgs { file, clusters, image, schedule, to } = args;
    let options =
        DeployOptions { file, clusters: (&clusters).into(), image, schedule, output_dir: to };
    let GeneratedSite { clusters, run_file, run_name, delete_commands, expiry } =
        multibeam_services::deploy::write_site(&options, &stderr_notices()).await?;
    let output_dir = options.output_dir.to_string_lossy();
    let endpoint = flag_with_value("--endpoint", &output_dir);
    let mut text =
        format!("{output_dir} has the services, with workers for {}.\n", join_with_and(&clusters));
    text += &format!(
        "Its certificates expire on {}. To renew them, deploy and apply again before then.\n",
        expiry.strftime("%F")
    );
    let mut add_step = |heading: &str, commands: &[String]| {
        if !commands.is_empty() {
            text += &format!("\n{heading}:\n  {}\n", commands.join("\n  "));
        }
    };
    add_step("Delete obsolete resources", &delete_commands);
    add_step("Start or update the services", &apply_commands(&options.output_dir));
    add_step(
        "Wait until they run",
        &["kubectl --namespace multibeam rollout status statefulset,deployment".to_owned()],
    );
    let run_command = flag_with_value("multibeam run -f", &run_file.to_string_lossy());
    add_step("Submit a run", &[format!("{run_command} {endpoint}")]);
    if options.schedule.is_some() {
        let gate = format!("multibeam grid {endpoint} --name {run_name} --gate");
        add_step("Check the history of the scheduled runs", &[gate]);
    }
    print_text(&text)?;
    Ok(Exit::SUCCESS)
}
