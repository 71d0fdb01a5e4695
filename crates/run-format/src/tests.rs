//! Tests of the exports to Sonobuoy's and TestGrid's formats.

mod common;
mod memory;
mod sonobuoy;
mod testgrid;
