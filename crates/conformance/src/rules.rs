//! The rules that conformance results and submissions are verified against, with one module per group.
//!
//! Each rule has a source ([`Origin`]) and a severity ([`Level`]). A violation is an error if the CNCF's bot or its
//! written instructions reject it. It is only a warning if submissions with that violation have been accepted, whatever
//! the instructions say. Each cause is reported by only one rule.

mod context;
mod evidence;
mod files;
mod log;
mod outcome;
mod product;
mod pull_request;
mod readme;
pub(crate) mod release;
mod table;
mod tests;

pub(crate) use context::RuleContext;
use outcome::OutcomeSink;
pub use outcome::{Finding, Outcome, Status};
pub(crate) use product::product_urls;
pub use release::certifiable_releases;
pub use release::check_release_qualifies;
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
