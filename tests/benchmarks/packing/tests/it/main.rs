//! Checks how close the scheduler comes to the lower bound of a run's duration, in virtual time.

mod auto;
mod hosts;
mod optimum;
mod robustness;
mod scale;
mod shards;
mod table;
