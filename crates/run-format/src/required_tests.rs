//! Writes `conformance.yaml`: the suite's own list of required tests, in Kubernetes' format.

use std::io::{self, Write};

use multibeam_ginkgo::catalog::RequiredTest;

/// Writes the list, with everything that is needed to check results against it.
///
/// # Errors
/// When the output cannot be written.
pub fn write(tests: &[RequiredTest], out: &mut dyn Write) -> io::Result<()> {
    for RequiredTest { text, release, description } in tests {
        // YAML can read strings as JSON writes them.
        writeln!(out, "- codename: {}", serde_json::to_string(text)?)?;
        writeln!(out, "  release: {}", serde_json::to_string(release)?)?;
        if !description.is_empty() {
            writeln!(out, "  description: {}", serde_json::to_string(description)?)?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn texts_are_quoted() {
        let text = r#"[sig-a] say "a: \ b" [Conformance]"#.to_owned();
        let mut out = Vec::new();
        let (release, description) = ("v1.9, v1.18".to_owned(), "It MUST:\nwork".to_owned());
        write(&[RequiredTest { text, release, description }], &mut out).unwrap();
        let expected = r#"- codename: "[sig-a] say \"a: \\ b\" [Conformance]"
  release: "v1.9, v1.18"
  description: "It MUST:\nwork"
"#;
        assert_eq!(String::from_utf8(out).unwrap(), expected);
    }
}
