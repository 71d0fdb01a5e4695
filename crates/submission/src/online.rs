//! Online checks for certification: whether a product's URLs are reachable, and which Kubernetes release is the newest.

mod client;
mod newest;
mod urls;

#[cfg(test)]
mod tests;

pub(crate) use newest::newest_release;
pub(crate) use urls::check_urls;
