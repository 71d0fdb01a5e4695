//! Helpers that compare our renderers with the oracle, a binary that renders reports with Ginkgo's own code.

pub(crate) mod generate;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use multibeam_fixtures::suites;

use crate::render::{MemorySource, ReportDialect, console, junit};
use crate::report::parse_reports;
use crate::version::Version;

/// The versions that the suites and the oracle are built with.
pub(crate) fn versions() -> [Version; 8] {
    assert_eq!(Version::parse(suites::NEWEST), Some(Version::NEWEST));
    suites::VERSIONS.map(|version| Version::parse(version).unwrap())
}

/// A binary of the test suites, in a certain version.
pub(crate) fn fixture(version: Version, name: &str) -> PathBuf {
    suites::built(&version.to_string(), name)
}

/// A command without the environment variables that change Ginkgo's output.
pub(crate) fn command(program: &Path) -> Command {
    let mut command = Command::new(program);
    for name in std::env::vars_os().map(|(name, _)| name) {
        if name.to_string_lossy().starts_with("GINKGO_") {
            command.env_remove(name);
        }
    }
    command
}

/// Lets the oracle render every `.json` file of `dir` as `.xml` and `.log` beside it.
pub(crate) fn run_oracle(dir: &Path, version: Version) {
    let oracle = command(&fixture(version, "oracle")).arg("--batch").arg(dir).output().unwrap();
    let stderr = String::from_utf8_lossy(&oracle.stderr);
    assert!(oracle.status.success(), "the oracle of {version} failed: {stderr}");
}

/// Renders every `.json` file of `dir` with the oracle and with our code, and compares the bytes.
/// Returns the number of reports.
pub(crate) fn compare_with_oracle(dir: &Path, version: Version) -> usize {
    run_oracle(dir, version);
    let mut reports: Vec<PathBuf> = fs::read_dir(dir)
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .filter(|path| path.extension().is_some_and(|extension| extension == "json"))
        .collect();
    reports.sort();
    for report in &reports {
        let json = fs::read(report).unwrap();
        let source = MemorySource::try_from(parse_reports(&json).unwrap().remove(0)).unwrap();
        let dialect = ReportDialect::new(version);
        let mut ours = Vec::new();
        junit::write(&source, dialect, &mut ours).unwrap();
        assert_same(&fs::read(report.with_extension("xml")).unwrap(), &ours, report, version);
        ours.clear();
        console::write(&source, dialect, &mut ours).unwrap();
        assert_same(&fs::read(report.with_extension("log")).unwrap(), &ours, report, version);
    }
    reports.len()
}

/// Fails with the text around the first difference. If `MULTIBEAM_KEEP` is set to a directory, the report
/// is kept there.
fn assert_same(oracle: &[u8], ours: &[u8], report: &Path, version: Version) {
    if oracle == ours {
        return;
    }
    if let Some(keep) = std::env::var_os("MULTIBEAM_KEEP") {
        fs::copy(report, Path::new(&keep).join("differs.json")).unwrap();
        fs::write(Path::new(&keep).join("oracle.txt"), oracle).unwrap();
        fs::write(Path::new(&keep).join("ours.txt"), ours).unwrap();
    }
    let at = oracle.iter().zip(ours).take_while(|(a, b)| a == b).count();
    let around = |bytes: &[u8]| {
        let slice = &bytes[at.saturating_sub(300)..bytes.len().min(at + 300)];
        String::from_utf8_lossy(slice).escape_debug().to_string().replace("\\n", "\n")
    };
    panic!(
        "{} rendered for {version} differs at byte {at} (hint: set MULTIBEAM_KEEP to a directory \
         to keep the report)\n--- oracle\n{}\n--- ours\n{}",
        report.display(),
        around(oracle),
        around(ours)
    );
}
