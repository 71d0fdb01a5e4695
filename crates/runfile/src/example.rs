//! Commented examples of run files (the YAML descriptions of test runs), for users to start from.

/// An example of a run file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Example {
    /// Every key with its default and an explanation.
    #[default]
    Full,
    /// One target on one cluster.
    Minimal,
    /// Versions × CNIs × kube-proxy modes from one entry.
    Matrix,
    /// A product on each release of Kubernetes that can be certified.
    Certification,
}

impl Example {
    /// All examples.
    pub const ALL: [Example; 4] =
        [Example::Full, Example::Minimal, Example::Matrix, Example::Certification];

    /// The example's name on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Example::Full => "full",
            Example::Minimal => "minimal",
            Example::Matrix => "matrix",
            Example::Certification => "certification",
        }
    }

    /// The example with this name.
    pub fn from_name(name: &str) -> Option<Example> {
        Self::ALL.into_iter().find(|example| example.name() == name)
    }
}

/// The text of an example, which is a valid run file.
pub fn example_text(example: Example) -> &'static str {
    match example {
        Example::Full => include_str!("../examples/full.yaml"),
        Example::Minimal => include_str!("../examples/minimal.yaml"),
        Example::Matrix => include_str!("../examples/matrix.yaml"),
        Example::Certification => include_str!("../examples/certification.yaml"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_example_parses_without_a_warning() {
        for example in Example::ALL {
            let parsed = crate::parse(example.name(), example_text(example))
                .unwrap_or_else(|e| panic!("{e}"));
            assert!(parsed.warnings.is_empty(), "{}", parsed.warnings);
            assert_eq!(Example::from_name(example.name()), Some(example));
        }
    }

    #[test]
    fn the_full_example_shows_every_key_and_its_default() {
        let with = crate::parse("full", example_text(Example::Full)).unwrap().run;
        let without = crate::parse("minimal", example_text(Example::Minimal)).unwrap().run;
        assert_eq!(with.limits, without.limits);
        assert_eq!(with.results, without.results);
        assert_eq!(with.cleanup, without.cleanup);
        let text = example_text(Example::Full);
        fn keys(object: &multibeam_document::table::Object, seen: &mut Vec<&'static str>) {
            for field in object.fields {
                seen.push(field.key);
                inner(&field.ty, seen);
            }
        }
        fn inner(ty: &multibeam_document::table::Ty, seen: &mut Vec<&'static str>) {
            match ty {
                multibeam_document::table::Ty::Object(object) => keys(object, seen),
                multibeam_document::table::Ty::List { item, .. } => inner(item, seen),
                _ => {}
            }
        }
        let mut all = Vec::new();
        keys(&crate::settings::RUN_SCHEMA, &mut all);
        assert!(all.len() > 40, "the table is walked");
        for key in all {
            assert!(text.contains(&format!("{key}:")), "{key} is not in the full example");
        }
    }
}
