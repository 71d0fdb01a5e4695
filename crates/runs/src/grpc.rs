//! Connections to Multibeam's services, and what their servers share: listening, roles, and deadlines.

pub mod clusters;
pub mod connect;
pub mod limitations;
pub mod roles;
pub mod served;
pub mod server;
pub mod site;
