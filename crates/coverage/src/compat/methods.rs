//! Keeps the released names of renamed methods working.

use multibeam_conformance::MinorRelease;

use crate::answers::{Counts, OperationCoverage, OperationUsage, Scope, UsageFilter};
use crate::live::LiveCoverage;
use crate::operations::{Levels, Operation};
use crate::store::fallback::ReleaseFallback;
use crate::store::{Store, StoreError};

impl OperationCoverage {
    /// The former name of [`Self::needs_conformance_test`].
    #[must_use]
    pub fn is_eligible(&self) -> bool {
        self.needs_conformance_test()
    }
}

impl Store {
    /// The former name of [`Self::add_operations`].
    pub fn describe(
        &mut self,
        release: MinorRelease,
        operations: &[Operation],
    ) -> Result<(), StoreError> {
        self.add_operations(release, operations)
    }

    /// The former name of [`Self::operation_usage`].
    pub fn touches(
        &self,
        scope: &Scope,
        filter: UsageFilter<'_>,
    ) -> Result<Vec<OperationUsage>, StoreError> {
        self.operation_usage(scope, filter)
    }

    /// The former name of [`Self::resolve_scope`].
    pub fn scope(
        &self,
        release: Option<MinorRelease>,
        run: Option<&str>,
    ) -> Result<Scope, StoreError> {
        self.resolve_scope(release, run)
    }

    /// The former name of [`Self::ensure_new_operations_known`].
    pub fn check_earlier(&self, release: MinorRelease) -> Result<(), StoreError> {
        self.ensure_new_operations_known(release)
    }

    /// The former name of [`Self::run_names`].
    pub fn runs(&self) -> Result<Vec<String>, StoreError> {
        self.run_names()
    }

    /// The former name of [`Self::enable_wal_mode`].
    pub fn share(&mut self) -> Result<(), StoreError> {
        self.enable_wal_mode()
    }

    /// The former name of [`Self::remove_run`].
    pub fn remove(&mut self, run: &str) -> Result<Vec<String>, StoreError> {
        self.remove_run(run)
    }

    /// The former name of [`Self::allow_release_fallback`].
    pub fn borrow_operations(&mut self) {
        self.allow_release_fallback()
    }

    /// The former name of [`Self::release_fallback`].
    pub fn outdated(&self, release: MinorRelease) -> Result<Option<ReleaseFallback>, StoreError> {
        self.release_fallback(release)
    }
}

impl Counts {
    /// The former name of [`Self::from_operations`].
    pub fn of<'a>(coverage: impl IntoIterator<Item = &'a OperationCoverage>) -> Self {
        Self::from_operations(coverage)
    }
}

impl LiveCoverage {
    /// The former name of [`Self::stable_operation_counts`].
    #[must_use]
    pub fn change(&self) -> [usize; 3] {
        self.stable_operation_counts()
    }
}

impl Levels {
    /// The former name of [`Self::from_paths`].
    pub fn of<'a>(paths: impl IntoIterator<Item = &'a str>) -> Self {
        Self::from_paths(paths)
    }
}

impl StoreError {
    /// The former name of [`Self::is_user_error`].
    #[must_use]
    pub fn is_input(&self) -> bool {
        self.is_user_error()
    }
}
