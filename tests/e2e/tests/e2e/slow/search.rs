//! Property and differential tests on generated cases. `make soak` runs each of them for an hour.

mod certification;
mod clusters;
mod damage;
mod evidence;
mod gate;
mod ginkgo;
mod interruptions;
mod options;
mod outputs;
mod secrets;
mod services;
mod signals;
