//! `multibeam pki`: generates certificates for services and users.

use multibeam_rt::identity::{Identity, Role};
use multibeam_rt::pki;

use crate::args::{PkiArgs, PkiCommand, RoleArg};
use crate::error::{CliError, Exit, OrExitStatus as _};
use crate::terminal::print_line;

/// Creates a CA or issues a certificate, and prints the paths.
pub(super) fn run(args: &PkiArgs) -> Result<Exit, CliError> {
    match &args.command {
        PkiCommand::Ca { dir } => {
            pki::make_ca(dir, pki::CA_VALIDITY).or_exit_status(Exit::INPUT)?;
            print_line(dir.join(pki::AUTHORITY_CERTIFICATE).display())?;
        }
        PkiCommand::Issue { role, name, host, dir } => {
            let role = match role {
                RoleArg::Coordinator => Role::Coordinator,
                RoleArg::Aggregator => Role::Aggregator,
                RoleArg::Worker => Role::Worker,
                RoleArg::User => Role::User,
            };
            let identity = Identity { role, name: name.clone() };
            let files = pki::issue(dir, &identity, host, pki::CERTIFICATE_VALIDITY)
                .or_exit_status(Exit::INPUT)?;
            print_line(format_args!("--ca {} \\", files.authority.display()))?;
            print_line(format_args!("--cert {} \\", files.certificate.display()))?;
            print_line(format_args!("--key {}", files.key.display()))?;
        }
    }
    Ok(Exit::SUCCESS)
}
