//! Keeps the released names of renamed items working. Each `*_names` module is re-exported where its items were.

mod methods;

pub(crate) mod pages_log_names {
    pub use crate::pages::log::LogPageFilter as Wanted;
    pub use crate::pages::log::LogTail as Tail;
}

pub(crate) mod root_names {
    pub use crate::server::WebServer as Server;
    pub use crate::source::WebDataSource as Source;
}

pub(crate) mod pages_names {
    pub use crate::pages::{LiveDocument as Document, PageUrls as Addresses};
}
