//! The HTML report of one run: whether it can be certified, why specs failed, and when everything ran.
//!
//! [`reading`] streams each target's Ginkgo report. [`causes`] groups the failures, [`moments`] detects outages,
//! [`timeline`] reconstructs when specs ran, and [`page`] renders the HTML.
//!
//! Only [`foreign::read`] opens files, through the reader crate, and nothing reads a clock, so the same results give
//! the same bytes. Suite output is always escaped.

pub mod causes;
pub mod clusters;
pub mod evidence;
pub mod foreign;
pub mod input;
pub mod junit;
pub mod log;
pub mod moments;
pub mod omissions;
pub mod page;
pub mod reading;
pub mod signs;
pub mod source;
mod stored;
pub mod timeline;
