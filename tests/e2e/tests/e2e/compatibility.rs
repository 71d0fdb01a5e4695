//! What users of earlier releases rely on. The data is in `tests/compatibility`.

mod stored;
mod surface;
mod upgrade;
