//! Generated secrets are redacted, and nothing else changes.

use fastrand::Rng;
use multibeam_e2e::search;
use nix::sys::signal::Signal;

use crate::support::lab::Lab;
use crate::support::redaction::{HARMLESS, Plan, PlannedOutput, Spec};

/// Words that are keys, states, and names in reports and files.
const WORDS: [&str; 14] = [
    "passed",
    "true",
    "panicked",
    "postgres",
    "password",
    "testcase",
    "failures",
    "StartTime",
    "LeafNodeText",
    "SpecReports",
    "ParallelProcess",
    "SynchronizedBeforeSuite",
    "kube-system",
    "redirect",
];

/// Special characters and sequences for generated passwords.
const SYMBOLS: [&str; 24] = [
    " ", "\"", "'", "\\", "/", "&", "<", ">", "%", "+", "=", "?", "#", ":", "@", "~", "ä", "😀",
    "\\n", "%41", "&amp;", "]]>", ",", "{",
];

const ENCODINGS: [&str; 9] = [
    "base64",
    "base64+1",
    "base64+2",
    "base64url",
    "base64wrapped",
    "hex",
    "indented",
    "crlf",
    "logged",
];

const ESCAPES: [&str; 6] = ["query", "path", "html", "quoted", "ascii", "json"];

const FILES: [&str; 13] = [
    "a.log",
    "a.json",
    "a.xml",
    "block.yaml",
    "single.yaml",
    "double.yaml",
    "plain.yaml",
    "a.zip",
    "a.tar",
    "a.tar.gz",
    "a.log.gz",
    "a.zip.gz",
    "a.db",
];

#[test]
fn secrets_are_redacted_and_nothing_else_changes() {
    let lab = Lab::new();
    search("secrets", 20, |rng| {
        let cluster = (rng.u8(..4) == 0).then(|| lab.cluster("a"));
        // The token in the kubeconfig of such a cluster.
        let plan = plan(rng, cluster.as_ref().map(|_| "sesame-open"));
        plan.check(cluster.as_ref());
    });
}

fn pick<T: Clone>(rng: &mut Rng, items: &[T]) -> T {
    items[rng.usize(..items.len())].clone()
}

fn letters(rng: &mut Rng, lengths: std::ops::Range<usize>) -> String {
    let length = rng.usize(lengths);
    (0..length).map(|_| rng.alphanumeric()).collect()
}

/// Random letters with symbols around them.
fn password(rng: &mut Rng) -> String {
    let mut symbols = || String::from_iter((0..rng.u8(..4)).map(|_| pick(rng, &SYMBOLS)));
    let [before, between, after] = [symbols(), symbols(), symbols()];
    let [first, second] = [12..20, 1..14].map(|lengths| letters(rng, lengths));
    format!("{before}{first}{between}{second}{after}").trim().to_owned()
}

/// The value of a variable, and the parts of it that a suite may print alone.
fn secret(rng: &mut Rng) -> (String, Vec<String>) {
    let (plain, with_symbols) = (letters(rng, 12..90), password(rng));
    match rng.u8(..7) {
        0 => (plain, Vec::new()),
        1 => {
            let lines = Vec::from_iter((0..rng.u8(2..6)).map(|_| letters(rng, 16..65)));
            let key = ["-----BEGIN KEY-----", &lines.join("\n"), "-----END KEY-----"].join("\n");
            (key, lines)
        }
        2 => (format!("{plain}\n  {with_symbols}"), vec![plain, with_symbols]),
        3 => {
            let escaped = String::from_iter(with_symbols.bytes().map(|byte| {
                if byte.is_ascii_alphanumeric() {
                    char::from(byte).to_string()
                } else {
                    format!("%{byte:02X}")
                }
            }));
            (format!("db://me:{escaped}@db:1/x?a=b"), vec![with_symbols, escaped])
        }
        4 => (
            serde_json::json!({"user": "me", "password": with_symbols}).to_string(),
            vec![with_symbols],
        ),
        _ => (with_symbols, Vec::new()),
    }
}

fn plan(rng: &mut Rng, token: Option<&str>) -> Plan {
    let word = pick(rng, &WORDS[2..]).to_owned();
    let today = jiff::Timestamp::now().to_string()[..10].to_owned();
    let others =
        [&today, "[sig-apps] 2 pods", "Secrets should", "quirks/secrets_test.go", "/tmp/mb-e2e"];
    let common = vec![word.clone(), pick(rng, &WORDS).to_owned(), pick(rng, &others).to_owned()];
    let mut values = Vec::from_iter(common.iter().filter(|_| rng.bool()).cloned());
    let mut texts = values.clone();
    for _ in 0..rng.u8(1..4) {
        let (value, parts) = secret(rng);
        texts.extend(parts.into_iter().chain([value.clone()]));
        values.push(value);
    }
    texts.extend(token.into_iter().chain([HARMLESS]).map(str::to_owned));
    let env =
        values.into_iter().enumerate().map(|(number, value)| (format!("TOKEN_{number}"), value));

    let mut files = 0;
    let mut random_output = |rng: &mut Rng| {
        let mut forms = Vec::from_iter(rng.bool().then(|| pick(rng, &ENCODINGS)));
        forms.extend((0..rng.u8(..3)).map(|_| pick(rng, &ESCAPES)));
        files += 1;
        let file = pick(rng, &FILES).replacen('.', &format!("-{files}."), 1);
        let to = pick(rng, &["stdout", "writer", "writer", "step", "entry", "end"]).to_owned();
        PlannedOutput { text: pick(rng, &texts), forms, to: if rng.bool() { file } else { to } }
    };
    let names = ["should work", "[sig-apps] 2 pods", &word, &format!("of {today}")];
    let mut specs = Vec::from_iter(names.iter().map(|name| Spec {
        name: (*name).to_owned(),
        state: pick(rng, &["passed", "passed", "passed", "skipped", "failed", "panicked"]),
        says: (0..rng.u8(..30)).map(|_| random_output(rng)).collect(),
    }));
    let stop = (rng.u8(..6) == 0).then(|| pick(rng, &[Signal::SIGKILL, Signal::SIGINT]));
    if stop.is_some() {
        specs[0].state = "waits";
    }
    let (outside, shared) =
        (vec![random_output(rng), random_output(rng)], vec![random_output(rng)]);
    Plan { word, outside, shared, specs, env: env.collect(), common, stop }
}
