//! Keeps the released names of renamed methods working.

use crate::catalog::Catalog;
use crate::evidence::Evidence;
use crate::junit::Junit;
use crate::log::Log;
use crate::product::Field;
use crate::product::Product;

impl Product {
    /// The former name of [`Self::effective_fields`].
    #[must_use]
    pub fn counting(&self) -> Vec<&Field> {
        self.effective_fields()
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
}
