//! Parses user-supplied lists of API operation names.

/// Extracts operation names from plain lines, the first column of a table, or Kubernetes' YAML lists, whose entries are
/// `- NAME` or `- endpoint: NAME`.
pub fn parse_operation_names(text: &str) -> impl Iterator<Item = &str> {
    let names = text.split(['\n', '\r']).filter_map(|line| {
        let line = line.split(" #").next()?.trim();
        let line = line.strip_prefix("- ").unwrap_or(line).trim_start();
        let line = line.strip_prefix("endpoint:").unwrap_or(line);
        Some(line.split([',', ';', '\t']).next()?.trim().trim_matches(['"', '\'']))
    });
    let is_header = |name: &str| ["endpoint", "operation"].contains(&&*name.to_lowercase());
    names.filter(move |name| {
        !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric()) && !is_header(name)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_are_read_as_people_write_them() {
        for text in [
            "# why\nlistA\nlistB # later\n",
            "---\n- endpoint: listA\n  reason: not now, later\n- 'listB'\n",
            "Endpoint,reason\r\n\"listA\",later\r\nlistB,\r\n",
            "listA;\rlistB\tlater",
        ] {
            assert_eq!(
                parse_operation_names(text).collect::<Vec<_>>(),
                ["listA", "listB"],
                "{text}"
            );
        }
    }
}
