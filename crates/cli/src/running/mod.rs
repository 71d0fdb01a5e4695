//! Starting a run, in this process or with a coordinator service, and following it to its end.

pub(crate) mod background;
mod cancels;
mod certifiable;
mod checks;
pub(crate) mod end;
pub(crate) mod follow;
mod here;
pub(crate) mod new;
pub(crate) mod resume;
mod there;
pub(crate) mod watch;
