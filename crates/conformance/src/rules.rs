//! The rules, with a file for each group of them.
//!
//! Each rule says who demands it ([`Origin`]) and how serious it is ([`Level`]). Errors are what the CNCF's
//! bot or the written instructions reject. If submissions with a mistake have been accepted, it is only a
//! warning, whatever the instructions say. Each cause is reported once: a rule does not repeat what another
//! one has found.

mod context;
mod evidence;
mod files;
mod log;
mod outcome;
mod product;
mod pull_request;
mod readme;
mod release;
mod table;
mod tests;

pub(crate) use context::RuleContext;
use outcome::OutcomeSink;
pub use outcome::{Finding, Outcome, Status};
pub(crate) use product::product_urls;
#[doc(hidden)]
pub use release::check_release_qualifies;
pub use release::qualifying_with;
pub use table::{Info, Level, Origin, Rule};

/// Checks all rules. Returns an outcome for each, in the order of [`Rule::ALL`].
pub(crate) fn check(context: &RuleContext<'_>) -> Vec<Outcome> {
    let mut sink = OutcomeSink::default();
    pull_request::check(context, &mut sink);
    files::check(context, &mut sink);
    release::check(context, &mut sink);
    product::check(context, &mut sink);
    readme::check(context, &mut sink);
    tests::check(context, &mut sink);
    log::check(context, &mut sink);
    evidence::check(context, &mut sink);
    sink.finish()
}
