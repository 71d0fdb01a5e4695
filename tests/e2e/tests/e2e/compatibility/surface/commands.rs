//! The command line: commands, flags, values, defaults, environment variables, and exit statuses.

use std::path::Path;

use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{Arg, ArgAction, Command, CommandFactory as _};
use multibeam::args::Cli;
use multibeam::error::Exit;
use multibeam_e2e::Surface;
use multibeam_model::outcome::Verdict;

fn add(surface: &mut Surface, command_path: &str, command: &Command, parent: Option<&Command>) {
    surface.fixed(command_path, "command");
    surface.requires(command_path, "needs", required_arguments(command_path));
    surface.accepts(format!("{command_path}: also called"), command.get_all_aliases());
    // A global flag is recorded with the outermost command that has it.
    let is_global =
        |arg: &&Arg| arg.is_global_set() || matches!(arg.get_id().as_str(), "help" | "version");
    let inherited = parent.into_iter().flat_map(Command::get_arguments).filter(is_global);
    let inherited = Vec::from_iter(inherited.map(Arg::get_id));
    let is_own = |arg: &&Arg| !is_global(arg) || !inherited.contains(&arg.get_id());
    for arg in command.get_arguments().filter(is_own) {
        let name = argument_name(command_path, arg);
        describe(surface, &name, arg);
        let others = command
            .get_arg_conflicts_with(arg)
            .into_iter()
            .map(|other| argument_name(command_path, other));
        surface.requires(&name, "not with", others);
    }
    for subcommand in command.get_subcommands() {
        add(
            surface,
            &format!("{command_path} {}", subcommand.get_name()),
            subcommand,
            Some(command),
        );
    }
}

/// The name of an argument, with its command: a flag or a positional value.
fn argument_name(command_path: &str, arg: &Arg) -> String {
    match arg.get_long() {
        Some(long) => format!("{command_path} --{long}"),
        None => format!("{command_path} {}", arg.get_id().as_str().to_uppercase()),
    }
}

fn describe(surface: &mut Surface, name: &str, arg: &Arg) {
    let value = arg.get_value_names().unwrap_or_default().join(" ");
    let optional = arg.get_num_args().is_some_and(|count| count.min_values() == 0);
    match arg.get_action() {
        ArgAction::Set | ArgAction::Append if optional => surface.fixed(name, format!("[{value}]")),
        ArgAction::Set | ArgAction::Append => surface.fixed(name, format!("<{value}>")),
        _ => surface.fixed(name, "flag"),
    }
    let repeated = matches!(arg.get_action(), ArgAction::Append).then_some("repeated");
    let delimiter = arg.get_value_delimiter().map(|_| "with commas");
    surface.accepts(format!("{name}: more than one"), repeated.into_iter().chain(delimiter));
    let values = arg.get_possible_values();
    if !values.is_empty() && arg.get_action().takes_values() {
        let values = values.iter().flat_map(|value| value.get_name_and_aliases());
        surface.accepts(format!("{name}: values"), values);
    }
    let defaults = arg.get_default_values().iter().map(|value| value.to_string_lossy());
    let defaults: Vec<_> = defaults.collect();
    if !defaults.is_empty() && arg.get_action().takes_values() {
        surface.fixed(format!("{name}: default"), defaults.join(" "));
    }
    if let Some(variable) = arg.get_env() {
        surface.fixed(format!("{name}: environment"), variable.to_string_lossy());
    }
    if let Some(short) = arg.get_short() {
        surface.fixed(format!("{name}: short"), short);
    }
    surface.accepts(format!("{name}: also called"), arg.get_all_aliases().unwrap_or_default());
}

/// What a command requires if it gets no arguments.
fn required_arguments(command_path: &str) -> Vec<String> {
    let Err(error) = Cli::command().try_get_matches_from(command_path.split(' ')) else {
        return Vec::new();
    };
    match (error.kind(), error.get(ContextKind::InvalidArg)) {
        (ErrorKind::MissingRequiredArgument, Some(ContextValue::Strings(missing))) => {
            missing.clone()
        }
        _ => vec!["a subcommand".to_owned()],
    }
}

#[test]
fn commands_and_flags() {
    let mut surface = Surface::default();
    let mut command = Cli::command();
    command.build();
    add(&mut surface, "multibeam", &command, None);
    surface.assert_compatible("commands");
}

#[test]
fn exit_statuses() {
    let mut surface = Surface::default();
    let verdicts = [Verdict::Passed, Verdict::Failed, Verdict::Incomplete, Verdict::Environment];
    for verdict in verdicts {
        surface.fixed(format!("run: {verdict}"), Exit::from(verdict).0.to_string());
    }
    surface.fixed("the input is wrong", Exit::INPUT.0.to_string());
    surface.fixed("the environment gave out", Exit::ENVIRONMENT.0.to_string());
    surface.assert_compatible("exit-statuses");
}

/// The command lines on a page, without line continuations.
fn command_lines_in(page: &str) -> Vec<String> {
    let page = page.replace("\\\n", " ");
    let lines = page.lines().map(|line| line.trim().trim_start_matches("$ "));
    // Command substitutions cannot be checked here.
    let commands = lines.filter(|line| line.starts_with("multibeam ") && !line.contains("$("));
    let commands = commands.map(|line| line.split(" # ").next().unwrap_or_default());
    let commands = commands.map(|line| line.split([';', '|', '>']).next().unwrap_or_default());
    let words = |line: &str| {
        let words = line.split_whitespace().filter(|word| !matches!(*word, "&" | "..."));
        // In the recorded file, ` = ` ends a name.
        words.collect::<Vec<_>>().join(" ").replace(" = ", "=")
    };
    commands.map(words).collect()
}

/// Users have these in scripts, because they followed the documentation.
#[test]
fn slow_documented_command_lines() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let docs = ["docs", "docs/internals"].map(|name| std::fs::read_dir(root.join(name)).unwrap());
    let docs = docs.into_iter().flatten().map(|entry| entry.unwrap().path());
    let others = ["README.md", "deploy/README.md", "docs/reference/monitoring.md"];
    let pages = docs.chain(others.map(|name| root.join(name)));
    let pages = pages.filter(|path| path.extension().is_some_and(|extension| extension == "md"));
    let current = pages.flat_map(|page| command_lines_in(&std::fs::read_to_string(page).unwrap()));
    let mut surface = Surface::default();
    for line in current.chain(Surface::recorded("command-lines")) {
        let words = shlex::split(&line).unwrap_or_else(|| panic!("{line}"));
        if let Err(error) =
            multibeam::args::parse_command_line(words.into_iter().map(Into::into).collect())
        {
            assert_eq!(error.kind(), ErrorKind::DisplayHelp, "{line}: {error}");
        }
        surface.fixed(line, "good");
    }
    surface.assert_compatible("command-lines");
}
