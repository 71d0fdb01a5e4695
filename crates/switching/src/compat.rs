//! Keeps the released names of renamed items working. Each `*_names` module is re-exported where its items were.

pub(crate) mod root_names {
    pub use crate::native::NativeCommand as Native;
    pub use crate::request::CurrentRunScope as Place;
    pub use crate::request::{ImagesTask as Images, WaitOptions as Wait};
}
