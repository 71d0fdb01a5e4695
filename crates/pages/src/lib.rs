//! The look of all HTML pages: one style sheet, and parts that every page is made of.
//!
//! A [`Page`] becomes a single text, which works without other files, without a network, and without scripts.
//! The parts are functions that return [`Markup`], and types that can stand in [`maud::html!`]:
//!
//! | part | for |
//! |---|---|
//! | [`table()`], [`cell`] | rows with a caption, and a matrix of states |
//! | [`State`], [`badge`], [`verdict`] | what became of something: a sign and a word |
//! | [`card`], [`facts`], [`more`] | one thing with its details |
//! | [`code`], [`log`] | messages and logs, cut where they are too long |
//! | [`figures`], [`shares`], [`bar`], [`sparkline`] | numbers |
//! | [`filter`] | an input that shows only the rows that contain its words |
//! | [`Timeline`] | what ran when, on which process |
//!
//! The scripts of the parts come into the page by themselves. Callers give text as it is: the parts escape it.
//! In own markup, write [`visible`]`(text)` around text that others wrote.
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
