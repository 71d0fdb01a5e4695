//! Tests that the files and directories that a run file refers to are returned with their positions, even if the run
//! file has errors.

use crate::mention::{MentionedResource, ResourceMention};
use crate::patch::Patch;
use crate::read;

const TEXT: &str = "apiVersion: multibeam.dev/v1
kind: Run
results: {dir: ./runs}
suite:
  binary: ./e2e.test
  sha256: BA7816BF8F01CFEA414140DE5DAE2223B00361A396177A9CB410FF61F20015AD
targets:
  - name: v${matrix.k}
    matrix: {k: ['1.35', '1.36']}
    suite: {binary: './${matrix.k}/e2e.test', workdir: ./work}
    clusters:
      - {name: 'c${matrix.k}', kubeconfig: ./kube, context: 'x${matrix.k}'}
  - name: plain
    clusters: [{name: p}, {name: q, kubeconfig: ''}]
  - {name: official, suite: {release: 1.36.2}, clusters: [{name: r}]}
images: {dockerConfig: ./logins}
";

fn describe(mention: &ResourceMention) -> (usize, usize, String) {
    let description = match &mention.what {
        MentionedResource::Binary { target, path } => format!("{target} runs {path}"),
        MentionedResource::Release { target, release } => format!("{target} runs {release}"),
        MentionedResource::Digest { path, sha256 } => format!("{path} is {}", &sha256[..4]),
        MentionedResource::SuiteOfClusters { target } => format!("{target} asks its clusters"),
        MentionedResource::NameList { path } => format!("names in {path}"),
        MentionedResource::WorkDir { path } => format!("in {path}"),
        MentionedResource::Kubeconfig { cluster, path, context } => {
            let position = mention.context.as_ref();
            let position =
                position.map(|position| (position.line, position.column)).unwrap_or_default();
            format!("{cluster} by {path} {} {position:?}", context.as_deref().unwrap_or_default())
        }
        MentionedResource::DockerConfig { path } => format!("logins in {path}"),
        MentionedResource::Results { path } => format!("results in {path}"),
    };
    (mention.place.line, mention.place.column, description)
}

#[test]
fn everything_that_is_named_has_a_position() {
    let file = read("run.yaml", TEXT.as_bytes(), None, &Patch::default());
    assert_eq!(file.run, None, "the empty kubeconfig is a mistake");
    assert_eq!(file.found.items.len(), 1, "{}", file.found);
    let mentions: Vec<_> = file.mentions.iter().map(describe).collect();
    let expected = [
        (3, 16, "results in ./runs"),
        (16, 24, "logins in ./logins"),
        (10, 21, "v1.35 runs ./1.35/e2e.test"),
        (10, 56, "in ./work"),
        (12, 44, "c1.35 by ./kube x1.35 (12, 61)"),
        (10, 21, "v1.36 runs ./1.36/e2e.test"),
        (10, 56, "in ./work"),
        (12, 44, "c1.36 by ./kube x1.36 (12, 61)"),
        (5, 11, "plain runs ./e2e.test"),
        // The digest does not apply to the other targets, which have their own binaries.
        (6, 11, "./e2e.test is ba78"),
        (15, 39, "official runs v1.36.2"),
    ];
    assert_eq!(
        mentions,
        expected.map(|(line, column, description)| (line, column, description.to_owned()))
    );
    let (good, mentions) = (TEXT.replace(", kubeconfig: ''", ""), file.mentions);
    let file = read("run.yaml", good.as_bytes(), None, &Patch::default());
    assert_eq!(file.run.expect("no mistakes").targets.len(), 4);
    assert_eq!(file.mentions, mentions);
}

#[test]
fn a_file_that_is_not_a_run_file_names_nothing() {
    for text in ["", "suite: [", "apiVersion: multibeam.dev/v9\nsuite: {binary: x}\n"] {
        let file = read("run.yaml", text.as_bytes(), None, &Patch::default());
        assert!(file.run.is_none() && file.found.has_errors() && file.mentions.is_empty());
    }
}
