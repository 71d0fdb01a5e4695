//! Prints the commands and flags of clap's tree as JSON, for the reference.

use clap::builder::PossibleValue;
use clap::{Arg, Command, CommandFactory as _};
use multibeam::args::Cli;
use serde_json::{Value, json};

fn main() {
    let mut program = Cli::command().disable_help_subcommand(true);
    program.build();
    println!("{}", command(&mut program));
}

fn command(own: &mut Command) -> Value {
    let usage = own.render_usage().to_string();
    let shown = own.get_subcommands_mut().filter(|child| !child.is_hide_set());
    let commands: Vec<Value> = shown.map(command).collect();
    let shown = own.get_arguments().filter(|flag| !flag.is_hide_set());
    json!({
        "name": own.get_name(),
        "about": text(own.get_long_about().or(own.get_about())),
        "aliases": own.get_visible_aliases().collect::<Value>(),
        "usage": usage,
        "flags": shown.map(flag).collect::<Value>(),
        "after": text(own.get_after_long_help().or(own.get_after_help())),
        "commands": commands,
    })
}

fn flag(own: &Arg) -> Value {
    let has_value = own.get_action().takes_values();
    let mut values = own.get_possible_values();
    values.retain(|value| !value.is_hide_set() && !own.is_hide_possible_values_set());
    let described = |value: &PossibleValue| json!([value.get_name(), text(value.get_help())]);
    let defaults = own.get_default_values().iter().map(|value| value.to_string_lossy());
    let defaults = defaults.filter(|_| has_value && !own.is_hide_default_value_set());
    let short = own.get_short().filter(|_| own.get_long().is_some());
    let usual_group = if own.is_positional() { "Arguments" } else { "Options" };
    json!({
        "name": own.get_long().map_or_else(|| own.to_string(), |long| format!("--{long}")),
        "spelling": short.map_or_else(|| own.to_string(), |short| format!("-{short}, {own}")),
        "group": own.get_help_heading().unwrap_or(usual_group),
        "order": own.get_index().unwrap_or(own.get_display_order()),
        "help": text(own.get_long_help().or(own.get_help())),
        "values": values.iter().map(described).collect::<Value>(),
        "defaults": defaults.collect::<Value>(),
        "variable": own.get_env().map(|name| name.to_string_lossy()),
        "aliases": own.get_visible_aliases().unwrap_or_default(),
    })
}

fn text(styled: Option<impl ToString>) -> String {
    styled.map(|styled| styled.to_string()).unwrap_or_default()
}
