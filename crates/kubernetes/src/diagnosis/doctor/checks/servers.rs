//! Checks of `multibeam doctor` for the user's permissions, the API server's version and clock, other runs, API
//! services, webhooks, and DNS.

use std::collections::BTreeSet;

use jiff::SignedDuration;
use multibeam_text::release::MinorRelease;

use super::super::Severity;
use super::super::collect::ObservedCluster;
use super::{ClusterChecker, abbreviated_list, count};

/// The tolerated difference between this host's clock and the API server's. Specs generate certificates whose validity
/// starts at this host's current time, and the API server rejects them if its clock lags further behind.
const MAX_CLOCK_SKEW: SignedDuration = SignedDuration::from_secs(5);

impl ClusterChecker<'_> {
    pub(super) fn check_permissions(&mut self) {
        if self.observed.is_admin == Some(false) {
            let summary = "the kubeconfig's user lacks cluster-admin rights".to_owned();
            let impact = "specs create roles, webhooks, and custom resources, and change nodes";
            let fix = "use an administrator: `kubectl auth can-i '*' '*'` must say yes".to_owned();
            self.add_finding("rights", Severity::Error, (summary, impact, fix));
        } else if self.observed.can_read_non_resource_urls == Some(false) {
            let summary = "the kubeconfig's user cannot read all non-resource URLs".to_owned();
            let impact = "some specs read /metrics or /openapi, or grant access to them";
            let fix = "use an administrator: `kubectl auth can-i get '*'` must say yes".to_owned();
            self.add_finding("rights", Severity::Warning, (summary, impact, fix));
        }
    }

    pub(super) fn check_release(&mut self) {
        let version = &self.observed.version;
        if let Some(emulated) = version.emulated() {
            let summary =
                format!("the API server is {}, but emulates {emulated}", version.git_version());
            let impact = "it needs the suite of the emulated release, and a log with two releases cannot be certified";
            let fix = "complete the upgrade before a certified run".to_owned();
            self.add_finding("release", self.spec_failure_severity(), (summary, impact, fix));
        }
        let Some(suite) = &self.requirements.release else { return };
        if let Some((served, _)) = version
            .api_release()
            .zip(MinorRelease::parse(suite))
            .filter(|(served, suite)| served != suite)
        {
            let summary = format!("the cluster runs {version}, but the suite is {suite}");
            let impact = "certification needs the suite of the cluster's release; other releases have specs that cannot pass";
            let fix = format!(
                "use the suite of {}",
                version.tag().map_or(served.to_string(), |tag| tag.to_string())
            );
            self.add_finding("release", self.spec_failure_severity(), (summary, impact, fix));
        }
    }

    pub(super) fn check_clock(&mut self) {
        let ahead = self.observed.clock_ahead;
        if ahead.abs() < MAX_CLOCK_SKEW {
            return;
        }
        let seconds = ahead.abs().as_secs();
        let (direction, impact, severity) = if ahead.is_positive() {
            let impact = "the API server rejects the certificates that specs generate as not yet valid, so webhook specs fail";
            ("ahead of", impact, self.spec_failure_severity())
        } else {
            ("behind", "specs compare times of both clocks", Severity::Warning)
        };
        let summary =
            format!("the clock of this host is {seconds} s {direction} that of the API server");
        let fix = "synchronize both clocks, for example with NTP".to_owned();
        self.add_finding("clock", severity, (summary, impact, fix));
    }

    pub(super) fn check_other_runs(&mut self) {
        let ObservedCluster { active_runs, leftovers, .. } = self.observed;
        if !active_runs.is_empty() {
            let summary =
                format!("the cluster seems to be in use by {}", abbreviated_list(active_runs));
            let impact = "concurrent runs interfere with each other, and these findings may come from the other run";
            let fix = "wait until it has ended, or, if it was killed, remove what it left with `multibeam clean --force`";
            let fix = fix.to_owned();
            self.add_finding("in-use", Severity::Warning, (summary, impact, fix));
        } else if !leftovers.is_empty() {
            let summary = format!(
                "earlier runs have left {}: {}",
                count(leftovers.len(), "object"),
                abbreviated_list(leftovers)
            );
            let impact = "they use capacity, and specs that need the same names fail";
            let fix = "remove them with `multibeam clean`".to_owned();
            self.add_finding("leftovers", Severity::Warning, (summary, impact, fix));
        }
    }

    pub(super) fn check_api_services(&mut self) {
        let broken = self.observed.unavailable_apis.iter().map(|(name, _)| name.clone());
        let broken: Vec<String> = broken.collect();
        if let Some((_, message)) = self.observed.unavailable_apis.first() {
            let summary = format!("API services are not available: {}", abbreviated_list(&broken));
            let impact =
                "meanwhile no namespace can be deleted completely, and specs wait for that";
            let fix = format!(
                "repair the Service behind them, or delete them with `kubectl delete apiservice NAME`; the API server says: {message}"
            );
            self.add_finding("api-services", self.spec_failure_severity(), (summary, impact, fix));
        }
    }

    pub(super) fn check_webhooks(&mut self) {
        let is_dead = |backend| self.observed.backend_ready.get(backend) == Some(&false);
        let (dead, alive): (Vec<_>, Vec<_>) = self
            .observed
            .webhooks
            .iter()
            .partition(|hook| hook.backend.as_ref().is_some_and(is_dead));
        let names = |hooks: Vec<&super::super::webhook::BlockingWebhook>| {
            let names: BTreeSet<_> = hooks.iter().map(|hook| hook.configuration.clone()).collect();
            names.into_iter().collect::<Vec<_>>()
        };
        let dead = names(dead);
        let alive = names(alive);
        if !dead.is_empty() {
            let summary = format!(
                "admission webhooks for all pods are unavailable: {}",
                abbreviated_list(&dead)
            );
            let impact = "the API server rejects every new pod or namespace, so every spec fails";
            let fix = "start the Service behind them, or delete their configurations".to_owned();
            self.add_finding("webhooks", Severity::Error, (summary, impact, fix));
        }
        if !alive.is_empty() {
            let summary =
                format!("admission webhooks apply to test pods: {}", abbreviated_list(&alive));
            let impact = "specs use privileged pods, host ports, and odd images on purpose; a policy that refuses or changes them makes specs fail";
            let fix =
                "exclude namespaces with the label `e2e-framework` in their `namespaceSelector`, unless they let everything pass"
                    .to_owned();
            self.add_finding("webhooks", Severity::Info, (summary, impact, fix));
        }
    }

    pub(super) fn check_dns(&mut self) {
        let unavailable = self
            .observed
            .dns_services
            .iter()
            .filter(|dns| self.observed.backend_ready.get(*dns) == Some(&false));
        let unavailable: Vec<String> = unavailable.map(|(_, name)| name.clone()).collect();
        if !unavailable.is_empty() {
            let summary =
                format!("cluster DNS has no ready pod: {}", abbreviated_list(&unavailable));
            let impact = "specs reach Services by name";
            let fix = "check its pods with `kubectl -n kube-system get pods -l k8s-app=kube-dns`"
                .to_owned();
            self.add_finding("dns", Severity::Error, (summary, impact, fix));
        }
    }
}
