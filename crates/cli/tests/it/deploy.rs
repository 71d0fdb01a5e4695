//! Checks that the binary accepts the command lines in `deploy/kubernetes`, and that the operator documentation lists
//! all flags. The systemd units are started by tests/e2e/tests/e2e/deploy.rs.

use std::fs;
use std::path::{Path, PathBuf};

use clap::{CommandFactory, Parser};
use multibeam::args::{Cli, Command};

fn deploy() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../deploy")
}

fn files(directory: &str, extension: &str) -> Vec<PathBuf> {
    let entries = fs::read_dir(deploy().join(directory)).unwrap();
    let mut files: Vec<PathBuf> = entries.map(|entry| entry.unwrap().path()).collect();
    files.retain(|path| path.extension().is_some_and(|actual| actual == extension));
    files.sort();
    files
}

fn parse(args: &[String]) -> Command {
    match Cli::try_parse_from(args) {
        Ok(cli) => cli.command,
        Err(error) => panic!("{args:?}: {error}"),
    }
}

/// The `args:` of the containers that have some. The manifests write them as one item per line.
fn container_args(manifest: &str) -> Vec<Vec<String>> {
    let mut command_lines: Vec<Vec<String>> = Vec::new();
    let mut lines = manifest.lines().peekable();
    while let Some(line) = lines.next() {
        if line.trim() != "args:" {
            continue;
        }
        let mut args = vec!["multibeam".to_owned()];
        while let Some(line) = lines.peek().map(|line| line.trim()) {
            if let Some(arg) = line.strip_prefix("- ") {
                args.push(arg.replace("$(POD_NAME)", "coordinator-0"));
            } else if !line.starts_with('#') {
                break;
            }
            lines.next();
        }
        command_lines.push(args);
    }
    command_lines
}

#[test]
fn manifests_use_only_flags_that_exist() {
    let mut roles = Vec::new();
    for path in files("kubernetes", "yaml") {
        for args in container_args(&fs::read_to_string(&path).unwrap()) {
            roles.push(match parse(&args) {
                Command::Aggregator(_) => "aggregator",
                Command::Coordinator(_) => "coordinator",
                Command::Worker(_) => "worker",
                Command::Install(_) => "install",
                Command::Run(_) => "run",
                other => panic!("no service: {other:?}"),
            });
        }
    }
    assert_eq!(roles, ["aggregator", "coordinator", "run", "install", "worker"]);
}

#[test]
fn the_operator_docs_have_every_flag_of_a_service() {
    let page = fs::read_to_string(deploy().join("../docs/operations.md")).unwrap();
    let cli = Cli::command();
    for role in ["aggregator", "coordinator", "worker"] {
        let service = cli.find_subcommand(role).unwrap();
        for flag in service.get_arguments().filter_map(|arg| arg.get_long()) {
            // Services are not operated without TLS.
            let is_documented = flag == "plaintext" || page.contains(&format!("`--{flag}"));
            assert!(is_documented, "docs/operations.md: no --{flag} of {role}");
        }
    }
}

/// `multibeam_rt::background` needs these system calls. Without them, background work would keep all of a host's CPUs
/// busy.
#[test]
fn services_may_lower_the_priority_of_their_own_threads() {
    for path in files("systemd", "service") {
        let unit = fs::read_to_string(&path).unwrap();
        let mut allowed = false;
        for filter in unit.lines().filter_map(|line| line.strip_prefix("SystemCallFilter=")) {
            match filter.strip_prefix('~') {
                Some(refused) => allowed &= !refused.contains("@resources"),
                None => {
                    let calls = ["setpriority", "sched_setattr", "sched_setscheduler"];
                    allowed |= filter == "@system-service"
                        || calls
                            .iter()
                            .all(|call| filter.split(' ').any(|allowed| allowed == *call));
                }
            }
        }
        assert!(allowed, "{}", path.display());
    }
}
