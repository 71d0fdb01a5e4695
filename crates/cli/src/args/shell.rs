//! Arguments of `multibeam completions` and `multibeam man`.

use std::path::PathBuf;

use clap::Args;
use clap_complete::Shell;

/// `multibeam completions`
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  multibeam completions bash > ~/.local/share/bash-completion/completions/multibeam
  multibeam completions zsh > \"${fpath[1]}/_multibeam\"
  multibeam completions fish > ~/.config/fish/completions/multibeam.fish")]
pub struct CompletionsArgs {
    /// The shell.
    #[arg(value_enum)]
    pub shell: Shell,
}

/// `multibeam man`
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  multibeam man | man -l -
  multibeam man ~/.local/share/man/man1     # then `man multibeam-run`")]
pub struct ManArgs {
    /// Directory to write all man pages to. Default: print the man page of `multibeam`.
    #[arg(value_name = "DIR")]
    pub dir: Option<PathBuf>,
}
