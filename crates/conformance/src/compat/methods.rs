//! Keeps the released names of renamed methods working.

use std::io::Read;

use crate::catalog::{Catalog, KnownCatalogs, Test};
use crate::evidence::Evidence;
use crate::junit::{Case, ElementEvent, Junit, JunitError, XmlElementReader};
use crate::log::Log;
use crate::product::{Field, Product};
use crate::rules::Outcome;
use crate::rules::Rule;
use crate::{MinorRelease, Release};

impl Catalog {
    /// The former name of [`Self::required_tests`].
    pub fn required(&self, minor: Option<MinorRelease>) -> impl Iterator<Item = &Test> {
        self.required_tests(minor)
    }
}

impl KnownCatalogs {
    /// The former name of [`Self::suite_version_to_query`].
    #[must_use]
    pub fn suite_to_ask(&self, release: Release) -> Option<String> {
        self.suite_version_to_query(release)
    }

    /// The former name of [`Self::newest_release`].
    #[must_use]
    pub fn newest(&self) -> MinorRelease {
        self.newest_release()
    }
}

impl Test {
    /// The former name of [`Self::promoted_in`].
    #[must_use]
    pub fn promoted(&self) -> Option<MinorRelease> {
        self.promoted_in()
    }
}

impl Evidence {
    /// The former name of [`Self::parsed_junit`].
    #[must_use]
    pub fn read_junit(&self) -> Option<(&str, &Junit)> {
        self.parsed_junit()
    }

    /// The former name of [`Self::parsed_log`].
    #[must_use]
    pub fn read_log(&self) -> Option<(&str, &Log)> {
        self.parsed_log()
    }

    /// The former name of [`Self::parsed_required_tests`].
    #[must_use]
    pub fn read_required(&self) -> Option<&Catalog> {
        self.parsed_required_tests()
    }

    /// The former name of [`Self::parsed_product`].
    #[must_use]
    pub fn read_product(&self) -> Option<(&str, &Product)> {
        self.parsed_product()
    }

    /// The former name of [`Self::is_non_conformance_junit`].
    #[must_use]
    pub fn is_of_other_tests(&self) -> bool {
        self.is_non_conformance_junit()
    }
}

impl<R: Read> XmlElementReader<R> {
    /// The former name of [`Self::next_event`].
    pub fn step(&mut self) -> Result<Option<ElementEvent>, JunitError> {
        self.next_event()
    }

    /// The former name of [`Self::capture_failure`].
    pub fn keep_failure(&mut self) {
        self.capture_failure()
    }

    /// The former name of [`Self::capture_output`].
    pub fn keep_output(&mut self) {
        self.capture_output()
    }
}

impl Case {
    /// The former name of [`Self::conformance_name`].
    #[must_use]
    pub fn required_name(&self) -> String {
        self.conformance_name()
    }
}

impl Product {
    /// The former name of [`Self::effective_fields`].
    #[must_use]
    pub fn counting(&self) -> Vec<&Field> {
        self.effective_fields()
    }

    /// The former name of [`Self::is_multibeam_format`].
    #[must_use]
    pub fn is_product_file(&self) -> bool {
        self.is_multibeam_format()
    }
}

impl Outcome {
    /// The former name of [`Self::affects_verdict`].
    #[must_use]
    pub fn counts(&self, strict: bool) -> bool {
        self.affects_verdict(strict)
    }
}

impl Rule {
    /// The former name of [`Self::from_id`].
    #[must_use]
    pub fn of(id: &str) -> Option<Self> {
        Self::from_id(id)
    }
}
