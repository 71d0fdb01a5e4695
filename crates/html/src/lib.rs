//! The style sheet and components that all HTML reports and the web UI share.
//!
//! A [`Page`] renders to a single document that works without other files, a network, or scripts. Components are
//! functions that return [`Markup`], or types that can be used in [`maud::html!`]:
//!
//! | component | purpose |
//! |---|---|
//! | [`table()`], [`state_cell`] | rows with a caption, and a matrix of states |
//! | [`State`], [`badge`], [`verdict_banner`] | an outcome, as a symbol and a label |
//! | [`card()`], [`definition_list`], [`collapsible`] | one item with its details |
//! | [`code_block`], [`log_block`] | messages and logs, truncated if too long |
//! | [`command_block`] | a command, with a button that copies it |
//! | [`key_figures`], [`stacked_bar`], [`bar`], [`sparkline`] | numbers |
//! | [`filter_input`] | a search box that hides the rows that do not match |
//! | [`Timeline`] | what ran when, on which process |
//!
//! A page automatically includes the scripts of its components. Components escape the text that they are given. In
//! custom markup, wrap untrusted text in [`escape_unprintable`].
//!
//! This crate has no I/O and no clock. The same content gives the same bytes.

mod block;
mod card;
pub mod document;
mod figures;
mod filter;
mod page;
mod palette;
mod state;
mod table;
mod text;
mod timeline;

pub use block::{code_block, command_block, log_block};
pub use card::{card, collapsible, definition_list};
pub use figures::{Figure, bar, key_figures, sparkline, stacked_bar};
pub use filter::{filter_input, matches_search, search_box};
pub use maud::{Markup, PreEscaped, Render, html};
pub use page::{Page, with_menu};
pub use state::{State, badge, verdict_banner};
pub use table::{Column, state_cell, table};
pub use text::{precise_duration, short_duration};
pub use timeline::{Bar, BarKind, IncidentMark, Lane, Row, Timeline};
