//! `multibeam deploy`

use multibeam_deploy::{Wanted, Written};
use multibeam_text::list;
use multibeam_text::shell::with_value;

use crate::args::deploy::DeployArgs;
use crate::error::{CliError, Exit};
use crate::notices::notices;
use crate::terminal::print_text;

/// Writes the files of a site, and prints the commands that come next.
pub(super) async fn run(args: DeployArgs) -> Result<Exit, CliError> {
    let DeployArgs { file, clusters, image, schedule, to } = args;
    let wanted = Wanted { file, clusters: (&clusters).into(), image, schedule, to };
    let Written { clusters, run_file, deletions, expiry } =
        multibeam_deploy::write(&wanted, &notices()).await?;
    let site = wanted.to.to_string_lossy();
    let endpoint = with_value("--endpoint", &site);
    let mut text = format!("{site} has the services, with workers for {}.\n", list(&clusters));
    text += &format!(
        "Its certificates expire on {}. To renew them, deploy and apply again before then.\n",
        expiry.strftime("%F")
    );
    let mut step = |what: &str, commands: &[String]| {
        if !commands.is_empty() {
            text += &format!("\n{what}:\n  {}\n", commands.join("\n  "));
        }
    };
    step("Delete obsolete resources", &deletions);
    step("Start or update the services", &[with_value("kubectl apply -k", &site)]);
    let run = with_value("multibeam run -f", &run_file.to_string_lossy());
    step("Submit a run", &[format!("{run} {endpoint}")]);
    if wanted.schedule.is_some() {
        step("Show the test history", &[format!("multibeam grid {endpoint}")]);
    }
    print_text(&text)?;
    Ok(Exit::SUCCESS)
}
