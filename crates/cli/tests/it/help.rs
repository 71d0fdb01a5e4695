//! The layout of help texts.

use std::path::{Path, PathBuf};

use clap::CommandFactory as _;
use multibeam::args::Cli;
use multibeam_runs::paste::{RunAt, format_command};

use crate::common::{multibeam, run};

/// Help is wrapped at 100 columns, which tears apart the lines of examples and tables.
#[test]
fn examples_and_tables_are_not_wrapped() {
    let (mut open, mut wrapped) = (vec![Cli::command()], Vec::new());
    while let Some(command) = open.pop() {
        for text in [command.get_after_help(), command.get_after_long_help()].iter().flatten() {
            let text = text.to_string();
            let is_wrapped = |line: &&str| line.starts_with(' ') && line.chars().count() > 100;
            wrapped.extend(text.lines().filter(is_wrapped).map(str::to_owned));
        }
        open.extend(command.get_subcommands().cloned());
    }
    assert_eq!(wrapped, [""; 0]);
}

#[test]
fn printed_commands_parse_back_with_spec_names_unchanged() {
    for name in ["[sig-a] it's \"$HOME\" `x`", "--force -x", "-", "--", "--spec", "a ##[b]"] {
        let text =
            format_command(&["logs", "r", "--spec", name], RunAt::Here(Path::new("-results")));
        let words = shlex::split(&multibeam_text::ci::escape_ci_commands(&text)).unwrap();
        let matches = Cli::command().try_get_matches_from(words).expect(&text);
        let matches = matches.subcommand_matches("logs").unwrap();
        assert_eq!(matches.get_one::<String>("spec").unwrap(), name);
        assert_eq!(matches.get_one::<PathBuf>("results").unwrap(), Path::new("-results"));
    }
}

#[test]
fn the_overview_has_every_command_on_one_screen() {
    let help = Cli::command().render_long_help().to_string();
    let rows = help.lines().filter_map(|line| line.strip_prefix("  ")?.get(..20));
    let listed: Vec<&str> = rows.flat_map(|names| names.trim().split(", ")).collect();
    assert_eq!(listed[0], "run");
    for command in Cli::command().get_subcommands() {
        let is_listed = |name| listed.contains(&name);
        let mut names = command.get_visible_aliases().chain([command.get_name()]);
        assert!(names.any(is_listed), "{} is missing", command.get_name());
    }
    assert!(help.lines().count() <= 40, "{help}");
}

#[test]
fn the_usual_flags_of_run_come_first_and_tls_last() {
    let help = Cli::command().find_subcommand_mut("run").unwrap().render_help().to_string();
    let flags = help.lines().filter(|line| line.trim_start().starts_with('-'));
    let flags: Vec<&str> =
        flags.filter_map(|line| line.split(' ').find(|word| word.starts_with("--"))).collect();
    assert_eq!((flags[0], flags[flags.len() - 1]), ("--kubeconfig", "--plaintext"), "{help}");
}

#[test]
fn the_usual_flags_of_run_fit_the_first_screen() {
    let help = |line| Cli::command().try_get_matches_from(line).unwrap_err().to_string();
    let compact = help(["multibeam", "run", "--help"]);
    assert!(compact.lines().take(24).any(|line| line.contains("--registry")), "{compact}");
    assert!(help(["multibeam", "help", "run"]).contains("$KUBECONFIG"));
}

#[test]
fn completions_and_man_pages_have_the_commands() {
    let home = tempfile::tempdir().unwrap();
    let (code, script, stderr) = run(multibeam(home.path()).args(["completions", "bash"]));
    assert_eq!(code, 0, "{stderr}");
    assert!(script.contains("--resume"), "{script}");
    let (code, _, stderr) = run(multibeam(home.path()).arg("man").arg(home.path().join("man1")));
    assert_eq!(code, 0, "{stderr}");
    let page = std::fs::read_to_string(home.path().join("man1/multibeam-run.1")).unwrap();
    assert!(page.contains("resume"), "{page}");
}
