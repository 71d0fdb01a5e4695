//! All end-to-end tests, in one program. They spend half of their time waiting for leases and for suites that
//! sleep, so several of them run at once. Separate programs would run one after the other, and each would
//! have to be linked.
#![allow(clippy::unwrap_used, reason = "tests")]

mod support;

mod aggregator_data;
mod background;
mod cells;
mod certification;
mod changing_suites;
mod ci;
mod cluster_guarantees;
mod clusters;
mod commands;
mod compatibility;
mod concurrency;
mod coverage;
mod deploy;
mod disks;
mod ended_runs;
mod endings;
mod evidence;
mod faults;
mod flag_errors;
mod flags;
mod gate;
mod ginkgo_command;
mod ginkgo_features;
mod history;
mod idle_waits;
mod in_cluster;
mod input;
mod jobs;
mod large_selections;
mod library;
mod logins;
mod managed;
mod nights;
mod outputs;
mod phases;
mod plugins;
mod probe;
mod records;
mod report_dir;
mod results_directory;
mod resume;
mod running_specs;
mod same_as_ginkgo;
mod same_on_services;
mod secrets;
mod services;
mod shards;
mod sick_clusters;
mod site;
mod slow;
mod snapshot;
mod stopped;
mod switching;
mod teardown;
mod test_main;
mod text;
mod triage;
mod unusual_suites;
