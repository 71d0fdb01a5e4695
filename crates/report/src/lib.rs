//! The page of one run: whether it can be certified, why specs failed, and when everything ran.
//!
//! [`reading`] reads Ginkgo's report of each target as a stream. [`causes`], [`moments`], and [`timeline`] draw the
//! conclusions, and [`page`] writes them down.
//!
//! Only [`foreign::read`] opens files, through the reader, and nothing reads a clock. The same results give the same bytes. Whatever a suite prints stays
//! text.

pub mod causes;
#[doc(hidden)]
pub mod clusters;
mod compat;
pub mod evidence;
pub mod foreign;
pub mod input;
pub mod junit;
pub mod log;
pub mod moments;
#[doc(hidden)]
pub mod omissions;
pub mod page;
pub mod reading;
pub mod signs;
pub mod source;
pub mod timeline;
