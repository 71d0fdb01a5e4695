//! Servers and their clients, over sockets of this machine.

mod admin;
mod calls;
mod drain;
mod echo;
mod limits;
mod local;
mod mutual_tls;
mod openmetrics;
mod renewal;
mod reverse;
