//! Builds the errors for a suite that speaks an unknown variant of Ginkgo's parallel protocol while its specs are
//! listed.

use multibeam_ginkgo::probe::ProbeError;
use multibeam_ginkgo::protocol::UnknownProtocol;
use multibeam_ginkgo::version::Version;

use super::DiscoverError;
use super::discoverer::Discoverer;
use crate::suite::server::Protocol;

impl Discoverer<'_> {
    /// The error for a suite that sent an unknown message. Runs a dry run to find out the suite's Ginkgo version.
    pub(super) async fn unknown_protocol_error(&self, detail: String) -> DiscoverError {
        self.unsupported_error(UnknownProtocol { ginkgo: self.ginkgo_version().await, detail })
    }

    /// Blames the suite's Ginkgo version if it is newer than Multibeam knows, and a protocol change could explain the
    /// error. `ginkgo` is the version, if already known.
    pub(super) async fn explain_protocol_error(
        &self,
        error: DiscoverError,
        ginkgo: Option<Version>,
    ) -> DiscoverError {
        let is_unconnected = matches!(
            &error,
            DiscoverError::DryRunFailed { output, .. } | DiscoverError::NotGinkgo { output, .. }
                if output.to_string().contains("Could not reach ginkgo")
        );
        let detail = match &error {
            DiscoverError::Catalog(source) => source.to_string(),
            DiscoverError::Probe {
                source:
                    source @ (ProbeError::SpecRan { .. }
                    | ProbeError::EarlySpec { .. }
                    | ProbeError::Unexpected { .. }),
                ..
            } => source.to_string(),
            _ if is_unconnected => {
                format!("it does not connect by {}", self.traits.protocol.name())
            }
            _ => return error,
        };
        let ginkgo = match ginkgo {
            Some(ginkgo) => Some(ginkgo),
            None => self.ginkgo_version().await,
        };
        if ginkgo.is_some_and(Version::is_newer_than_known) {
            self.unsupported_error(UnknownProtocol { ginkgo, detail })
        } else if is_unconnected && self.traits.protocol == Protocol::Http {
            self.replaced_transport_error()
        } else {
            error
        }
    }

    /// The error for a suite whose messages never arrive, because it has replaced Go's default HTTP transport.
    pub(super) fn replaced_transport_error(&self) -> DiscoverError {
        DiscoverError::ReplacedTransport { suite: self.suite_path().to_owned() }
    }

    async fn ginkgo_version(&self) -> Option<Version> {
        if !self.traits.tolerates_dry_runs {
            return None;
        }
        self.dry_run(self.options.seed, false).await.ok()?.1
    }

    fn unsupported_error(&self, source: UnknownProtocol) -> DiscoverError {
        DiscoverError::UnknownProtocol { suite: self.suite_path().to_owned(), source }
    }
}
