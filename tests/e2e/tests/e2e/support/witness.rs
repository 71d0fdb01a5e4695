//! A Go module with the suite `tests/suites/witness` as its package `unit`, for commands that build with the real Go.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;
use std::process::Command;

use multibeam_e2e::{Program, ProgramOutput, Scratch, program_path};

pub(crate) struct Witness {
    pub(crate) scratch: Scratch,
    /// Go's build cache. It is set explicitly, or it would follow Multibeam's cache into the scratch directory.
    go_cache: String,
}

impl Witness {
    pub(crate) fn new(version: &str) -> Self {
        let scratch = Scratch::new();
        let suites = Path::new(env!("CARGO_MANIFEST_DIR")).join("../suites");
        let path_of = |name: &str| scratch.path().join(name);
        ["unit", "bin"].into_iter().for_each(|name| fs::create_dir(path_of(name)).unwrap());
        for file in fs::read_dir(suites.join("witness")).unwrap().flatten() {
            fs::copy(file.path(), path_of("unit").join(file.file_name())).unwrap();
        }
        for kind in ["mod", "sum"] {
            fs::copy(
                suites.join(format!("versions/ginkgo-v{version}.{kind}")),
                path_of(&format!("go.{kind}")),
            )
            .unwrap();
        }
        symlink(program_path(), path_of("bin/multibeam")).unwrap();
        let go_cache = Command::new("go").args(["env", "GOCACHE"]).output().unwrap().stdout;
        Self { scratch, go_cache: String::from_utf8(go_cache).unwrap().trim().to_owned() }
    }

    /// A module in which `unit/unit.test` is built.
    pub(crate) fn built(version: &str) -> Self {
        let module = Self::new(version);
        let _ = module.run("multibeam ginkgo build --ldflags='-s -w' unit").expect(0);
        module
    }

    /// A script. Go has the settings of `tests/suites/build`, so that Ginkgo is not compiled again.
    pub(crate) fn script(&self, script: &str) -> Command {
        let mut command =
            self.scratch.multibeam_at(Path::new("bash"), ["-eo", "pipefail", "-c", script]);
        command.env(
            "PATH",
            format!("{}/bin:{}", self.scratch.path().display(), std::env::var("PATH").unwrap()),
        );
        command.envs([("GOWORK", "off"), ("CGO_ENABLED", "0"), ("GOCACHE", &self.go_cache)]);
        command.env("GOFLAGS", "-trimpath -buildvcs=false -vet=off");
        command
    }

    pub(crate) fn run(&self, script: &str) -> ProgramOutput {
        Program::start(self.script(script)).wait()
    }
}
