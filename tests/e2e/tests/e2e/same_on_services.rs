//! A run on services gives the same results as a local run, or names the feature that services do not support.

mod evidence;
mod options;
mod private;
mod shared;
mod suites;
