//! The style sheet and components that all HTML reports and the web UI share.
//!
//! A [`Page`] renders to a single document that works without other files, a network, or scripts. Components are
//! functions that return [`Markup`], or types that can be used in [`maud::html!`]:
//!
//! | component | purpose |
//! |---|---|
//! | [`table()`], [`cell`] | rows with a caption, and a matrix of states |
//! | [`State`], [`badge`], [`verdict`] | an outcome, as a symbol and a label |
//! | [`card`], [`facts`], [`more`] | one item with its details |
//! | [`code`], [`log`] | messages and logs, truncated if too long |
//! | [`figures`], [`shares`], [`bar`], [`sparkline`] | numbers |
//! | [`filter`] | an input that shows only the rows that contain its words |
//! | [`Timeline`] | what ran when, on which process |
//!
//! A page automatically includes the scripts of its components. Components escape the text that they are given. In
//! custom markup, wrap untrusted text in [`visible`].
//!
//! This crate has no I/O and no clock. The same content gives the same bytes.

mod block;
mod card;
mod compat;
mod figures;
mod filter;
mod page;
mod palette;
mod state;
mod table;
mod text;
mod timeline;

pub use block::{code, log};
pub use card::{card, facts, more};
pub use figures::{Figure, bar, figures, shares, sparkline};
pub use filter::filter;
pub use maud::{Markup, PreEscaped, Render, html};
pub use page::{Page, with_menu};
pub use state::{State, badge, verdict};
pub use table::{Column, cell, table};
pub use text::{precise_duration, short_duration, visible};
pub use timeline::{Bar, Kind, Lane, Mark, Row, Timeline};

pub use crate::compat::root_names::*;
