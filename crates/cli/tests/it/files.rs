//! File handling: endless input is rejected, and no output file is left half-written.

use std::fs::{self, File, Permissions};
use std::os::unix::fs::{PermissionsExt as _, symlink};

use multibeam_fixtures::SmallDisk;

use crate::common::{multibeam, run};
use crate::results::results;

#[test]
fn slow_endless_input_is_refused() {
    let home = tempfile::tempdir().unwrap();
    results(home.path(), "20260101-000000-aaaa", 0, &[]);
    for (args, expected) in [
        ("check -f /dev/zero", "can have at most 1048576 bytes"),
        ("run -f -", "can have at most 1048576 bytes"),
        ("bundle --product /dev/zero", "can have at most 1048576 bytes"),
        ("verify results --changed-files /dev/zero", "at most 4 MiB"),
        ("coverage add --openapi -", "at most 128 MiB"),
        ("coverage add /dev/zero", "more than 1 GiB"),
        ("coverage watch --user-agent a", "a line of 256 MiB"),
    ] {
        let zero = File::open("/dev/zero").unwrap();
        let (status, _, stderr) = run(multibeam(home.path()).args(args.split(' ')).stdin(zero));
        assert!(status == 3 && stderr.contains(expected), "{args}: {status}: {stderr}");
    }
}

#[test]
fn a_full_disk_leaves_the_earlier_file_or_none() {
    let home = tempfile::tempdir().unwrap();
    let (dir, small) = (home.path(), home.path().join("small"));
    fs::create_dir(&small).unwrap();
    let Some(_disk) = SmallDisk::mount(&small, "8k") else { return };
    results(dir, "20260101-000000-aaaa", 0, &[]);
    let rows: String = (0..1000).map(|n| format!("spec {n},1\n")).collect();
    fs::write(dir.join("results/history.csv"), format!("spec,seconds\n{rows}")).unwrap();
    fs::write(small.join("earlier"), "whole").unwrap();
    for command in ["grid --html", "compare --html", "history export -o"] {
        for file in ["small/earlier", "small/new"] {
            let (status, _, stderr) = run(multibeam(dir).args(command.split(' ')).arg(file));
            assert!(status == 4 && stderr.contains("No space left"), "{command}: {stderr}");
        }
    }
    assert_eq!(fs::read_dir(&small).unwrap().count(), 1);
    assert_eq!(fs::read_to_string(small.join("earlier")).unwrap(), "whole");
}

#[test]
fn output_preserves_symlinks_permissions_and_open_files() {
    let home = tempfile::tempdir().unwrap();
    let dir = home.path();
    fs::create_dir(dir.join("results")).unwrap();
    let export = |to| {
        let mut command = multibeam(dir);
        command.args(["history", "export", "-o", to]);
        command
    };
    let header = "spec,seconds,labels,run,ended\n";
    assert_eq!(run(&mut export("/dev/stdout")), (0, header.to_owned(), String::new()));
    let open = File::create(dir.join("open")).unwrap();
    assert_eq!(run(export("/dev/stdout").stdout(open.try_clone().unwrap())).0, 0);
    assert_eq!(open.metadata().unwrap().len(), header.len() as u64);

    symlink("real", dir.join("link")).unwrap();
    assert_eq!(run(&mut export("link")).0, 0);
    let mode = |name| fs::metadata(dir.join(name)).unwrap().permissions().mode() & 0o777;
    assert_eq!(mode("real"), mode("open"), "as for every new file");
    fs::set_permissions(dir.join("real"), Permissions::from_mode(0o640)).unwrap();
    assert_eq!(run(&mut export("link")).0, 0);
    assert_eq!((mode("real"), dir.join("link").is_symlink()), (0o640, true));
    assert_eq!(fs::read_to_string(dir.join("real")).unwrap(), header);
}
