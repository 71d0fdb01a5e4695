//! Keeps the released names of renamed items working. Each `*_names` module is re-exported where its items were.

mod methods;

pub(crate) mod root_names {
    pub use crate::diagnostic::DiagnosticSink as Sink;
    pub use crate::parse::declares_kind as says;
    pub use crate::parse::parse_best_effort as examine;
    pub use crate::position::SourcePosition as Place;
}

pub(crate) mod diagnostic_names {
    pub use crate::diagnostic::DiagnosticSink as Sink;
}

pub(crate) mod table_names {
    pub use crate::table::UserDefinedKeys as Extra;
}
