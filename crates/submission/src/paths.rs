//! Strips local directories from the paths in a published submission. They are private to the vendor's machine, and of
//! no use to others.

/// The `e2e.test` flags whose values are left unchanged, because they are not local paths: they are either spec filters
/// or paths on the cluster's nodes.
const VERBATIM_FLAGS: [&str; 9] = [
    "cert-dir",
    "container-runtime-endpoint",
    "container-runtime-pid-file",
    "ginkgo.focus",
    "ginkgo.label-filter",
    "ginkgo.skip",
    "image-service-endpoint",
    "kubelet-root-dir",
    "volume-dir",
];

/// Replaces a path that starts with `/`, `~/`, or `../` by `./` and its last component. URLs and `/dev/null` are
/// unchanged.
fn portable_path(path: &str) -> String {
    let is_url = path.starts_with("//") && !path.starts_with("///");
    let is_outside = !is_url && ["/", "~/", "../"].iter().any(|start| path.starts_with(start));
    match path.rsplit('/').find(|name| !name.is_empty()) {
        Some(name) if is_outside && path != "/dev/null" => format!("./{name}"),
        _ => path.to_owned(),
    }
}

/// Rewrites a suite's arguments so that their paths point into the working directory.
pub(crate) fn portable_arguments(arguments: &[String]) -> Vec<String> {
    let mut flag = "";
    let mut rewritten = Vec::new();
    for argument in arguments {
        if argument.starts_with('-') {
            flag = argument.trim_start_matches('-').split('=').next().unwrap_or_default();
        }
        rewritten.push(if VERBATIM_FLAGS.contains(&flag) {
            argument.clone()
        } else {
            strip_directories_from_value(argument)
        });
    }
    rewritten
}

/// Strips the directories from a value that may be a path with spaces, or a list of such paths.
pub(crate) fn strip_directories_from_value(value: &str) -> String {
    strip_directories(value, "=,:")
}

/// Strips the directories from the paths in free text.
pub(crate) fn without_directories(text: &str) -> String {
    strip_directories(text, "=,:;()[]'\"` \t\n")
}

fn strip_directories(text: &str, separators: &str) -> String {
    let is_separator = |c: char| separators.contains(c);
    let part = |part: &str| {
        let word = part.trim_end_matches(is_separator);
        portable_path(word) + &part[word.len()..]
    };
    text.split_inclusive(is_separator).map(part).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_on_the_host_lose_their_directories() {
        for (given, expected) in [
            (
                &["--docker-config-file=/home/J Doe/pull.json"][..],
                "--docker-config-file=./pull.json",
            ),
            (&["--tree=git:/home/me/tree"], "--tree=git:./tree"),
            (&["-repo-root", "../secret/tree/"], "-repo-root ./tree"),
            (&["--drivers=/a/b.yaml,c.yaml,~/d/e.yaml"], "--drivers=./b.yaml,c.yaml,./e.yaml"),
            (&["--host=https://a.example/b", "--x=/"], "--host=https://a.example/b --x=/"),
            (
                &["--volume-dir", "/var/lib/k", "--ginkgo.skip=/a/"],
                "--volume-dir /var/lib/k --ginkgo.skip=/a/",
            ),
        ] {
            let given = Vec::from_iter(given.iter().map(ToString::to_string));
            assert_eq!(portable_arguments(&given).join(" "), expected);
        }
        let cause = "panic at /home/me/src/a.go:12 (open \"/home/me/b\"), 1/2 done";
        assert_eq!(without_directories(cause), "panic at ./a.go:12 (open \"./b\"), 1/2 done");
    }
}
