//! Tests that span several modules.

mod inventory;
