//! Runs `make trial` with the test build: kills members with `kill -9` at many stages while 500 reports arrive per
//! second. Afterwards, no acknowledged report may be missing.

use std::path::Path;
use std::process::Command;

#[test]
fn no_acknowledged_report_is_lost() {
    let bench = Path::new(env!("CARGO_BIN_EXE_multibeam-bench-ledger"));
    // The last build is used, whether it comes from all tests or was made by hand.
    let multibeam = bench.with_file_name("multibeam");
    assert!(multibeam.exists(), "{} is missing (hint: build the workspace)", multibeam.display());
    let mut trial = Command::new(bench);
    trial.arg("--multibeam").arg(multibeam).args(["--etcd", ""]);
    trial.args(["--dir", env!("CARGO_TARGET_TMPDIR")]).arg("trial");
    let output = trial.output().unwrap();
    let (stdout, stderr) =
        (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    assert!(output.status.success(), "{}\n{stdout}\n{stderr}", output.status);
    // There are four thousand reports in each of five steps, and all must be on every member.
    assert!(stdout.contains("All 20000 reports were answered"), "{stdout}");
    println!("{stdout}");
}
