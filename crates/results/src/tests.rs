//! Results for other tools.

mod common;
mod memory;
mod sonobuoy;
mod testgrid;
