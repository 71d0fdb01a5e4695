//! Runs a run file and prints each result: `cargo run -p multibeam-runner --example run_suite -- run.yaml`

use std::process::ExitCode;

use multibeam_runner::model::event::EventKind;
use multibeam_runner::{Error, Event, Run};

fn main() -> Result<ExitCode, Box<dyn std::error::Error>> {
    // Copies of this binary supervise the suite processes. This call must come before any thread starts.
    if let Some(exit_code) = multibeam_runner::run_as_guard() {
        return Ok(exit_code);
    }
    let file = std::env::args().nth(1).ok_or("expected a run file")?;
    Ok(tokio::runtime::Runtime::new()?.block_on(run(file))?)
}

async fn run(file: String) -> Result<ExitCode, Error> {
    let mut run = Run::from_file(file).start();
    while let Some(event) = run.next_event().await {
        if let Event::Run(event) = event
            && let EventKind::SpecDone { spec, state, .. } = event.what
        {
            println!("{state} {spec}");
        }
    }
    let outcome = run.finish().await?;
    println!("results in {}", outcome.directory.path().display());
    Ok(outcome.status.verdict.map_or(2, |verdict| verdict.exit_status()).into())
}
