//! Services without TLS, for tests that are about runs.

use multibeam_e2e::{Program, Scratch, wait_for};

/// An aggregator, a coordinator, and workers without kubeconfigs. They end when this is dropped.
pub(crate) struct PlainServices {
    /// The flags that connect a command to these services.
    pub(crate) flags: String,
    _programs: Vec<Program>,
}

impl PlainServices {
    /// Each worker is given by its cluster and its number of processes.
    pub(crate) fn start(scratch: &Scratch, workers: &[(&str, u64)]) -> Self {
        let mut programs = Vec::new();
        let mut start = |line: String| {
            programs.push(scratch.start(line.split_whitespace().chain(["--plaintext"])));
        };
        let mut serve = |role: &str, extra_flags: &str| {
            start(format!(
                "{role} --listen 127.0.0.1:0 --address-file {role}.address {extra_flags}"
            ));
            let file = scratch.path().join(format!("{role}.address"));
            format!("http://{}", wait_for(role, || std::fs::read_to_string(&file).ok()).trim())
        };
        let aggregator = format!("--aggregator {}", serve("aggregator", ""));
        let coordinator = serve("coordinator", &aggregator);
        for (number, (cluster, processes)) in workers.iter().enumerate() {
            start(format!(
                "worker --cluster {cluster} --processes {processes} --data worker-{number} \
                 --coordinator {coordinator} {aggregator}"
            ));
        }
        programs.reverse();
        Self { flags: format!("--endpoint {coordinator} --plaintext"), _programs: programs }
    }
}
