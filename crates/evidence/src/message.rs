//! Condenses the Kubernetes objects that are dumped in failure messages to their relevant fields.

use std::borrow::Cow;
use std::sync::LazyLock;

use regex::Regex;

use crate::compile_regex;

/// How many lines of an object are kept.
const MAX_LINES: usize = 12;

/// Gomega's line before an object in YAML, such as `<*v1.Pod | 0xc000a1b2c0>: `.
static GOMEGA_TYPE_LINE: LazyLock<Regex> =
    LazyLock::new(|| compile_regex(r"<(?:\[\])?\*?v1\w*\.\w+(?: \|[^>]*)?>: *$"));

/// Finds the YAML fields that show the state of an object.
static YAML_FIELD: LazyLock<Regex> = LazyLock::new(|| {
    compile_regex(
        r"^(?:- )?(?:nodeName|phase|reason|message|exitCode|waiting|terminated|\w*[rR]eplicas): \S",
    )
});

/// Like [`YAML_FIELD`], for an object that is printed on one line in Go syntax.
static GO_FIELD: LazyLock<Regex> = LazyLock::new(|| {
    compile_regex(
        r#"\b(?:NodeName|Phase|Reason|Message|ExitCode): ?(?:"(?:[^"\\]|\\.)+"|[^",{}\s][^",{}]*)"#,
    )
});

/// Reduces each object dumped in `message` to its name, node, and state.
pub fn condense_object_dumps(message: &str) -> Cow<'_, str> {
    if !message.contains("metadata:") && !message.contains("ManagedFields:") {
        return message.into();
    }
    let lines: Vec<&str> = message.lines().collect();
    let mut out = Vec::new();
    let mut index = 0;
    while let Some(line) = lines.get(index) {
        out.push(condense_go_value(line));
        index += 1;
        let below = lines[index..]
            .iter()
            .take_while(|next| next.trim().is_empty() || indent(next) > indent(line));
        let object =
            &lines[index..index + if GOMEGA_TYPE_LINE.is_match(line) { below.count() } else { 0 }];
        if object.iter().any(|line| line.trim_start_matches([' ', '-']) == "metadata:") {
            let blanks = " ".repeat(indent(line) + 4);
            out.extend(condense_yaml(object).iter().map(|line| format!("{blanks}{line}")));
            index += object.len();
        }
    }
    out.join("\n").into()
}

fn indent(line: &str) -> usize {
    line.len() - line.trim_start_matches([' ', '\t']).len()
}

fn condense_yaml(object: &[&str]) -> Vec<String> {
    let mut kept = Vec::new();
    let mut metadata_indent = None;
    for (index, line) in object.iter().enumerate() {
        let text = line.trim();
        let is_name = text.starts_with("name: ")
            && metadata_indent.take_if(|depth| *depth == indent(line)).is_some();
        if text.trim_start_matches("- ") == "metadata:" {
            metadata_indent = object.get(index + 1).map(|next| indent(next));
        } else if (is_name || YAML_FIELD.is_match(text)) && kept.len() < MAX_LINES {
            let text = text.trim_start_matches("- ");
            // A long value continues on the next lines.
            let depth = line.len() - line.trim_start_matches([' ', '-']).len();
            let continuation = object[index + 1..]
                .iter()
                .take_while(|line| indent(line) > depth)
                .map(|line| line.trim());
            let joined = [text].into_iter().chain(continuation).collect::<Vec<_>>().join(" ");
            if !kept.contains(&joined) {
                kept.push(joined);
            }
        }
    }
    kept.push("… (the whole object is in the log)".to_owned());
    kept
}

fn condense_go_value(line: &str) -> String {
    if !line.contains("ManagedFields:") {
        return line.to_owned();
    }
    let Some(start) = line.find("ObjectMeta:") else { return line.to_owned() };
    let mut kept: Vec<&str> = Vec::new();
    for field in GO_FIELD.find_iter(&line[start..]).map(|matched| matched.as_str()) {
        if kept.len() < MAX_LINES && !kept.contains(&field) {
            kept.push(field);
        }
    }
    let head = line[..start].split("TypeMeta:").next().unwrap_or_default();
    format!("{head}{} … (the whole object is in the log)", kept.join(", "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pod_dump_is_reduced_to_its_name_node_and_state() {
        let message = "Got instead:
    <*v1.Pod | 0xc000a1b2c0>: 
        metadata:
          managedFields:
          - fieldsV1:
              f:phase: {}
          name: reader
        spec:
          containers:
          - name: main
          nodeName: west-1
        status:
          containerStatuses:
          - state:
              waiting:
                message: Back-off pulling
                  image x
                reason: ImagePullBackOff
          phase: Pending
to be running";
        let condensed = condense_object_dumps(message);
        let lines: Vec<&str> = condensed.lines().map(str::trim).skip(2).collect();
        let expected = "name: reader|nodeName: west-1|message: Back-off pulling image x|reason: ImagePullBackOff|\
            phase: Pending|… (the whole object is in the log)|to be running";
        assert_eq!(lines.join("|"), expected);
    }

    #[test]
    fn a_go_value_is_condensed_and_other_messages_are_unchanged() {
        let value = r#"not ready: &v1.Pod{TypeMeta:v1.TypeMeta{}, ObjectMeta:v1.ObjectMeta{ManagedFields:[]v1.X{}}, Status:{Phase:"Pending", Reason:""}}"#;
        assert_eq!(
            condense_object_dumps(value),
            r#"not ready: &v1.Pod{Phase:"Pending" … (the whole object is in the log)"#
        );
        let other = "Expected\n    <string>: \n      metadata:\n        a: b";
        assert_eq!(condense_object_dumps(other), other);
    }
}
