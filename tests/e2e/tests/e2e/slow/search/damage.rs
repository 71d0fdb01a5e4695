//! Corrupted results never cause a false pass.
//!
//! A case combines real results, a form (a directory or an archive), one corruption, and a command. The command must
//! give the same answer as for the intact results, or must not answer "passed".

mod corruption;
mod samples;

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use fastrand::Rng;
use multibeam_e2e::{Scratch, search};

use self::corruption::{Corruption, corrupt_bytes, corrupt_tree};
use self::samples::{Sample, samples};
use crate::support::github::prepare;

/// How results are packaged for a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Form {
    Directory,
    Tar,
    Gzip,
    Zstd,
    /// Some libraries omit the checksum.
    ZstdWithoutChecksum,
    Zip,
}

const ARCHIVES: [Form; 5] =
    [Form::Tar, Form::Gzip, Form::Zstd, Form::ZstdWithoutChecksum, Form::Zip];

/// The verdict of a run in its summary.
const PASSED: &str = "\n  \"verdict\": \"passed\"";

/// A command that reads results.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Reader {
    Merge,
    Verify,
    HtmlReport,
    JobSummary,
    Status,
    /// `results`, which writes the files again from the ledger.
    Rewrite,
    RewriteElsewhere,
    Compare,
    Gate,
    Export,
    Sonobuoy,
}

#[derive(Debug)]
struct Answer {
    has_passed: bool,
    /// The command's output and files, without the parts that differ between two calls.
    text: Vec<u8>,
}

impl Reader {
    /// The command line for the results in `input`, and the text that the command prints or writes if they have passed.
    fn command(self, input: &str) -> (String, &'static str) {
        match self {
            Self::Merge => (format!("merge {input} --results out"), ""),
            Self::Verify => (format!("verify --json {input}"), ""),
            Self::HtmlReport => (
                format!("report {input} --output page"),
                "\"headline\"><span class=\"badge passed\"",
            ),
            Self::JobSummary => (format!("report --github {input}"), "## The run passed"),
            Self::Status => ("status --watch --json --results in".to_owned(), ""),
            Self::Rewrite => ("results --json --results in".to_owned(), PASSED),
            Self::RewriteElsewhere => {
                ("results --json --results in --to out/copy".to_owned(), PASSED)
            }
            Self::Compare => (format!("compare --json {input}"), ""),
            Self::Gate => ("grid in --gate".to_owned(), ""),
            Self::Export => (format!("export --format sonobuoy {input} --to out"), ""),
            Self::Sonobuoy => (format!("sonobuoy results {input} --plugin e2e"), "Status: passed"),
        }
    }

    fn run(self, scratch: &Scratch, input: &str) -> Answer {
        prepare(scratch.path(), "rm -rf out page");
        let (line, pass_marker) = self.command(input);
        let mut command = scratch.multibeam(line.split(' '));
        command.env("GITHUB_STEP_SUMMARY", "page");
        let output = multibeam_e2e::Program::start(command).wait();
        assert!(output.code() <= 4, "{line} has crashed: {}", output.stderr);
        let mut text = fs::read(scratch.path().join("page")).unwrap_or_default();
        match self {
            Self::Merge if output.code() == 0 => text = reports(&scratch.path().join("out")),
            Self::Export => text.extend(read_all(&scratch.path().join("out"))),
            Self::RewriteElsewhere if output.code() == 0 => {
                text = reports(&scratch.path().join("out"))
            }
            // The gate's output shows the age of the runs, so it differs between calls.
            Self::Gate => {}
            _ => text.extend(output.stdout.bytes()),
        }
        Answer {
            has_passed: output.code() == 0 && String::from_utf8_lossy(&text).contains(pass_marker),
            text,
        }
    }
}

/// The files in a directory, one after the other.
fn read_all(directory: &Path) -> Vec<u8> {
    let files = corruption::paths(directory).into_iter().filter(|path| path.is_file());
    files.flat_map(|path| fs::read(path).unwrap()).collect()
}

/// The summary and the reports of the only run in a directory, without its id.
fn reports(results: &Path) -> Vec<u8> {
    let run = fs::read_dir(results).unwrap().next().unwrap().unwrap();
    let is_answer = |path: &Path| {
        let names =
            ["run.json", "report.json", "junit_01.xml", "e2e.log", "plugin.json", "junit.xml"];
        // A directory that was duplicated under another name is passed on, like any that a job has added.
        names.iter().any(|name| path.ends_with(name))
            && !path.to_string_lossy().contains("/copy-of-")
    };
    let files = corruption::paths(&run.path()).into_iter().filter(|path| is_answer(path));
    let text = String::from_iter(
        files.map(|path| String::from_utf8_lossy(&fs::read(path).unwrap()).into_owned()),
    );
    text.replace(run.file_name().to_str().unwrap(), "ID").into_bytes()
}

/// Packs the directory `in` into the file `packed`, without the ledgers.
fn pack(scratch: &Scratch, form: Form) {
    let tar = "tar --sort=name --exclude=.multibeam -C in";
    let path = scratch.path().join("packed");
    let script = match form {
        Form::Gzip => format!("{tar} -czf packed ."),
        Form::Zip => "rm -f packed; cd in; rm -rf $(find . -name .multibeam); python3 -m zipfile -c ../packed *".to_owned(),
        _ => format!("{tar} -cf packed ."),
    };
    prepare(scratch.path(), &script);
    if matches!(form, Form::Zstd | Form::ZstdWithoutChecksum) {
        let mut packer = zstd::bulk::Compressor::new(1).unwrap();
        packer.include_checksum(form == Form::Zstd).unwrap();
        fs::write(&path, packer.compress(&fs::read(&path).unwrap()).unwrap()).unwrap();
    }
}

/// The undamaged results in one form, and what a command says about them.
struct IntactResults {
    archive: Vec<u8>,
    answer: Answer,
}

fn copy_sample(scratch: &Scratch, sample: &Sample) {
    prepare(scratch.path(), &format!("rm -rf in; cp -a {} in", sample.name));
}

fn intact_results(scratch: &Scratch, sample: &Sample, reader: Reader, form: Form) -> IntactResults {
    copy_sample(scratch, sample);
    let (input, mut archive) = (sample.input(form), Vec::new());
    if form != Form::Directory {
        pack(scratch, form);
        archive = fs::read(scratch.path().join("packed")).unwrap();
    }
    let answer = reader.run(scratch, &input);
    // These two succeed for failed runs as well.
    let expected = sample.has_passed || [Reader::Compare, Reader::Export].contains(&reader);
    let text = String::from_utf8_lossy(&answer.text);
    assert_eq!(
        answer.has_passed, expected,
        "{reader:?} of {} as {form:?}: {text:.2000}",
        sample.name
    );
    IntactResults { archive, answer }
}

#[test]
fn damaged_results_give_the_same_answer_or_do_not_pass() {
    let scratch = Scratch::new();
    let samples = samples(&scratch);
    let mut intact_cache = BTreeMap::new();
    search("damage", 150, |random: &mut Rng| {
        let sample = random.choice(&samples).unwrap();
        let (reader, forms) = random.choice(&sample.readers).unwrap();
        let (reader, form) = (*reader, *random.choice(forms).unwrap());
        let intact = intact_cache
            .entry((&sample.name, reader, form))
            .or_insert_with(|| intact_results(&scratch, sample, reader, form));
        let is_packed_later =
            form != Form::Directory && reader == Reader::Merge && random.u8(..4) == 0;
        let corruption = if form == Form::Directory || is_packed_later {
            copy_sample(&scratch, sample);
            corrupt_tree(&scratch.path().join("in"), random)
        } else {
            let mut archive = intact.archive.clone();
            let corruption = corrupt_bytes(&mut archive, random);
            fs::write(scratch.path().join("packed"), archive).unwrap();
            corruption
        };
        if is_packed_later {
            pack(&scratch, form);
        }
        let answer = reader.run(&scratch, &sample.input(form));
        let is_same =
            answer.text == intact.answer.text || !is_comparable(reader, form, &corruption);
        assert!(
            !answer.has_passed || intact.answer.has_passed && is_same,
            "{reader:?} of {} as {form:?} passes after {corruption:?}: {}",
            sample.name,
            difference(&intact.answer.text, &answer.text)
        );
    });
}

/// Whether more than the verdict has to stay the same.
fn is_comparable(reader: Reader, form: Form, corruption: &Corruption) -> bool {
    match (reader, corruption) {
        (Reader::Merge, _) => true,
        // Users may leave out logs and snapshots, and add files. These commands show what is there.
        (
            Reader::HtmlReport
            | Reader::Export
            | Reader::Verify
            | Reader::Compare
            | Reader::RewriteElsewhere,
            Corruption::Tree(_),
        ) => false,
        // A changed byte in an archive without a checksum is undetectable, unless its runs are unpacked.
        _ => ![Form::Tar, Form::ZstdWithoutChecksum].contains(&form),
    }
}

fn difference(intact: &[u8], damaged: &[u8]) -> String {
    let common_length = intact.iter().zip(damaged).take_while(|(a, b)| a == b).count();
    let around = |text: &[u8]| {
        String::from_utf8_lossy(
            &text[common_length.saturating_sub(80)..text.len().min(common_length + 80)],
        )
        .into_owned()
    };
    format!("{:?} instead of {:?}", around(damaged), around(intact))
}
