//! Backward compatibility with earlier releases. The data is in `tests/compatibility`.

mod stored;
mod surface;
mod upgrade;
