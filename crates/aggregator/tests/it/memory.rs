//! Rendering keeps one report in memory at a time, whatever a target printed.

use std::io::{self, Write};

use multibeam_aggregator::render::render;
use multibeam_fixtures::process::{peak_kib, ran_in_child};
use multibeam_ginkgo::catalog::{GroupIndex, Placement, SpecIndex as CatalogIndex};
use multibeam_model::command::{Change, Decision, Report};
use multibeam_model::{AttemptId, ClusterId, GroupId, SpecIndex, SpecState};

use crate::common::*;

/// Specs, and bytes of captured output of each: 160 MB in sum.
const SPECS: u32 = 40;
const OUTPUT: usize = 4 << 20;

/// Peak memory limit of the process, in kilobytes. The in-memory ledger holds the compressed payloads, which are small
/// here.
const MAX_KB: u64 = 110 << 10;

#[derive(Default)]
struct ByteCounter(u64);

impl Write for ByteCounter {
    fn write(&mut self, data: &[u8]) -> io::Result<usize> {
        self.0 += data.len() as u64;
        Ok(data.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_large_outputs_are_rendered_in_bounded_memory() {
    if ran_in_child() {
        return;
    }
    let served = serve().await;
    let mut catalog = catalog();
    let pattern = catalog.specs[0].clone();
    catalog.specs = (0..SPECS)
        .map(|index| {
            let mut spec = pattern.clone();
            spec.leaf = spec_name(index);
            spec.placement = Placement::Parallel(GroupIndex(index));
            spec
        })
        .collect();
    catalog.groups = (0..SPECS).map(|i| vec![CatalogIndex(i)]).collect();
    catalog.serial_groups.clear();
    let mut commands = setup_commands();
    commands.truncate(2);
    commands.push(decide(Decision::AdmitCatalog {
        target: TARGET,
        digest: "big".to_owned(),
        catalog: compress(&discovery_record(&catalog)),
        at: multibeam_model::Timestamp(START),
    }));
    commands.push(decide(Decision::OpenSession {
        session: multibeam_model::SessionId(0),
        target: TARGET,
        cluster: ClusterId(0),
    }));
    propose_ok(&served.ledger, commands).await;
    let line = "a line of output that a spec has printed, more or less\n";
    for index in 0..SPECS {
        let output = line.repeat(OUTPUT / line.len());
        let payload = compress(&spec_json(index, "passed", 5, &output));
        let attempt = AttemptId { target: TARGET, group: GroupId(index), number: 1 };
        let report = Report {
            attempt,
            ordinal: 0,
            spec: SpecIndex(index),
            state: SpecState::Passed,
            explained: false,
            cluster_lost: false,
            payload,
        };
        propose_ok(&served.ledger, vec![hand_out(index, 1, 1), in_run(Change::Report(report))])
            .await;
    }
    let sum = u64::from(SPECS) * OUTPUT as u64;
    for file in ["report.json", "junit_01.xml", "e2e.log"] {
        let mut out = ByteCounter::default();
        render(&served.ledger, &run(), Some(TARGET), file, &mut out).unwrap();
        assert!(out.0 > sum * 9 / 10, "{file} has {} bytes", out.0);
    }
    let peak = peak_kib();
    assert!(peak < MAX_KB, "the process has had {peak} kB");
}
