//! Errors in parsing JUnit files.

use std::io;

/// Why a JUnit file cannot be parsed under the rules of the CNCF's conformance bot.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum JunitError {
    /// It is not XML.
    #[error("not well-formed XML: {message}")]
    Xml {
        /// Line, from 1.
        line: u64,
        /// The parser's message.
        message: String,
    },
    /// It is not UTF-8.
    #[error("the encoding is {encoding}, expected UTF-8")]
    Encoding {
        /// Line, from 1.
        line: u64,
        /// The encoding.
        encoding: String,
    },
    /// The root element is not `<testsuites>`.
    #[error("the root element is <{name}>, expected <testsuites>")]
    Root {
        /// Line, from 1.
        line: u64,
        /// Its name.
        name: String,
    },
    /// A counter is not a number.
    #[error("{name}={value:?} of <testsuite> is not a number")]
    Counter {
        /// Line, from 1.
        line: u64,
        /// The attribute.
        name: &'static str,
        /// Its value.
        value: String,
    },
    /// One of the [`limits`](crate::limits) is exceeded.
    #[error("{what}, more than in any JUnit file of a conformance run")]
    Limit {
        /// Line, from 1.
        line: u64,
        /// A description of the exceeded limit.
        what: String,
    },
    /// The file cannot be read.
    #[error("cannot be read")]
    Read(#[source] io::Error),
}

impl JunitError {
    /// Line, from 1; `None` if the file itself cannot be read.
    pub fn line(&self) -> Option<u64> {
        match self {
            Self::Xml { line, .. }
            | Self::Encoding { line, .. }
            | Self::Root { line, .. }
            | Self::Counter { line, .. }
            | Self::Limit { line, .. } => Some(*line),
            Self::Read(_) => None,
        }
    }
}
