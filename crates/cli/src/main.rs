//! The entry point. The binary runs either as a guard, which supervises a child process, or as the CLI.

use std::process::ExitCode;

fn main() -> ExitCode {
    // A guard must start before any thread exists, and has internal arguments that clap does not know.
    if let Some(exit_code) = multibeam_runner::run_as_guard() {
        return exit_code;
    }
    let args: Vec<_> = std::env::args_os().collect();
    multibeam::prepare_service(&args);
    multibeam::queue_panic_messages();
    let args = match multibeam::detach_if_background(args) {
        Ok(args) => args,
        Err(error) => return multibeam::report_fatal_error(error).into(),
    };
    multibeam::run_from(args).unwrap_or_else(|error| multibeam::print_parse_error(&error)).into()
}
