//! Questions for web servers: do these URLs lead somewhere, and which release of Kubernetes is the newest?

mod client;
mod newest;
mod urls;

#[cfg(test)]
mod tests;

pub(crate) use newest::newest_release;
pub(crate) use urls::check_urls;
