//! The layout of help texts.

use clap::CommandFactory as _;
use multibeam::args::Cli;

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
