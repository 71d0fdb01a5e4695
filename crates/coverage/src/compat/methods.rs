//! Keeps the released names of renamed methods working.

use multibeam_conformance::Minor;

use crate::answers::OperationUsage;
use crate::answers::Scope;
use crate::answers::UsageFilter;
use crate::operations::Operation;
use crate::store::Store;
use crate::store::StoreError;

impl Store {
    /// The former name of [`Self::add_operations`].
    pub fn describe(&mut self, release: Minor, operations: &[Operation]) -> Result<(), StoreError> {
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
}
