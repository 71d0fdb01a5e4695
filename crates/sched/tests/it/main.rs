//! Integration tests that feed inputs to the scheduler and check its outputs.

mod before_suites;
mod clean_ups;
mod concurrency;
mod deferred_passes;
mod giving_up;
mod growth;
mod guesses;
mod health;
mod life_cycle;
mod losses;
mod offers;
mod priorities;
mod recall;
mod rig;
mod sim;
mod simulation;
mod stops;
mod symptoms;
mod take_back;
mod takeover;
mod unconfirmed;
