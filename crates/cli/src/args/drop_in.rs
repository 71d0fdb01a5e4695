//! Arguments of the drop-in replacements for `sonobuoy`, `hydrophone`, and `ginkgo`. These commands parse their own
//! arguments, and can also be selected by the binary's file name.

use std::ffi::OsString;

use clap::Args;

/// The unparsed arguments of a `sonobuoy`, `hydrophone`, or `ginkgo` command.
#[derive(Args, Debug)]
#[command(disable_help_flag = true, disable_version_flag = true)]
pub struct RawArgs {
    /// Arguments of the original command.
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    pub args: Vec<OsString>,
}

/// The two names that can select a drop-in command: the binary's file name and its first argument. Each is paired with
/// the arguments that follow it.
pub(super) fn candidate_commands(args: &[OsString]) -> impl Iterator<Item = (&str, RawArgs)> {
    let program = args.first().and_then(|path| std::path::Path::new(path).file_name());
    let names = [program, args.get(1).map(OsString::as_os_str)].into_iter().zip(1..);
    names.filter_map(|(name, next_index)| {
        Some((name?.to_str()?, RawArgs { args: args[next_index..].to_vec() }))
    })
}
