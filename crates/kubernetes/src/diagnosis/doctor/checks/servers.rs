//! The doctor's checks of the user's rights, the API server, and the services that it depends on.

use std::collections::BTreeSet;

use jiff::SignedDuration;
use multibeam_text::release::Minor;

use super::super::Severity;
use super::super::look::Seen;
use super::{Report, count, some};

/// How far the clocks may differ. Specs make certificates that are valid from now on, and use them some seconds later.
const MAX_CLOCK_SKEW: SignedDuration = SignedDuration::from_secs(5);

impl Report<'_> {
    pub(super) fn rights(&mut self) {
        if self.seen.may_do_all == Some(false) {
            let what = "the kubeconfig's user lacks cluster-admin rights".to_owned();
            let why = "specs create roles, webhooks, and custom resources, and change nodes";
            let todo = "use an administrator: `kubectl auth can-i '*' '*'` must say yes".to_owned();
            self.add("rights", Severity::Error, (what, why, todo));
        } else if self.seen.may_read_all == Some(false) {
            let what = "the kubeconfig's user cannot read all non-resource URLs".to_owned();
            let why = "some specs read /metrics or /openapi, or grant access to them";
            let todo = "use an administrator: `kubectl auth can-i get '*'` must say yes".to_owned();
            self.add("rights", Severity::Warning, (what, why, todo));
        }
    }

    pub(super) fn release(&mut self) {
        let version = &self.seen.version;
        if let Some(emulated) = version.emulated() {
            let what =
                format!("the API server is {}, but emulates {emulated}", version.git_version());
            let why = "it needs the suite of the emulated release, and a log with two releases cannot be certified";
            let todo = "complete the upgrade before a certified run".to_owned();
            self.add("release", self.fatal(), (what, why, todo));
        }
        let Some(suite) = &self.wanted.release else { return };
        if let Some((own, _)) =
            version.served().zip(Minor::parse(suite)).filter(|(own, suite)| own != suite)
        {
            let what = format!("the cluster runs {version}, but the suite is {suite}");
            let why = "certification needs the suite of the cluster's release; other releases have specs that cannot pass";
            let todo = format!(
                "use the suite of {}",
                version.tag().map_or(own.to_string(), |tag| tag.to_string())
            );
            self.add("release", self.fatal(), (what, why, todo));
        }
    }

    pub(super) fn clock(&mut self) {
        let ahead = self.seen.clock_ahead;
        if ahead.abs() < MAX_CLOCK_SKEW {
            return;
        }
        let seconds = ahead.abs().as_secs();
        let (side, why, severity) = if ahead.is_positive() {
            let why = "the API server rejects the certificates that specs generate as not yet valid, so webhook specs fail";
            ("ahead of", why, self.fatal())
        } else {
            ("behind", "specs compare times of both clocks", Severity::Warning)
        };
        let what = format!("the clock of this host is {seconds} s {side} that of the API server");
        let todo = "synchronize both clocks, for example with NTP".to_owned();
        self.add("clock", severity, (what, why, todo));
    }

    pub(super) fn earlier_runs(&mut self) {
        let Seen { busy, leftovers, .. } = self.seen;
        if !busy.is_empty() {
            let what = format!("the cluster seems to be in use by {}", some(busy));
            let why = "concurrent runs interfere with each other, and these findings may come from the other run";
            let todo = "wait until it has ended, or, if it was killed, remove what it left with `multibeam clean --force`";
            let todo = todo.to_owned();
            self.add("in-use", Severity::Warning, (what, why, todo));
        } else if !leftovers.is_empty() {
            let what = format!(
                "earlier runs have left {}: {}",
                count(leftovers.len(), "object"),
                some(leftovers)
            );
            let why = "they use capacity, and specs that need the same names fail";
            let todo = "remove them with `multibeam clean`".to_owned();
            self.add("leftovers", Severity::Warning, (what, why, todo));
        }
    }

    pub(super) fn apis(&mut self) {
        let broken = self.seen.broken_apis.iter().map(|(name, _)| name.clone());
        let broken: Vec<String> = broken.collect();
        if let Some((_, said)) = self.seen.broken_apis.first() {
            let what = format!("API services are not available: {}", some(&broken));
            let why = "meanwhile no namespace can be deleted completely, and specs wait for that";
            let todo = format!(
                "repair the Service behind them, or delete them with `kubectl delete apiservice NAME`; the API server says: {said}"
            );
            self.add("api-services", self.fatal(), (what, why, todo));
        }
    }

    pub(super) fn hooks(&mut self) {
        let is_dead = |backend| self.seen.answers.get(backend) == Some(&false);
        let (dead, alive): (Vec<_>, Vec<_>) =
            self.seen.hooks.iter().partition(|hook| hook.backend.as_ref().is_some_and(is_dead));
        let names = |hooks: Vec<&super::super::hook::Hook>| {
            Vec::from_iter(BTreeSet::from_iter(hooks.iter().map(|hook| hook.configuration.clone())))
        };
        let (dead, alive) = (names(dead), names(alive));
        if !dead.is_empty() {
            let what = format!("admission webhooks for all pods are unavailable: {}", some(&dead));
            let why = "the API server rejects every new pod or namespace, so every spec fails";
            let todo = "start the Service behind them, or delete their configurations".to_owned();
            self.add("webhooks", Severity::Error, (what, why, todo));
        }
        if !alive.is_empty() {
            let what = format!("admission webhooks apply to test pods: {}", some(&alive));
            let why = "specs use privileged pods, host ports, and odd images on purpose; a policy that refuses or changes them makes specs fail";
            let todo =
                "exclude namespaces with the label `e2e-framework` in their `namespaceSelector`, unless they let everything pass"
                    .to_owned();
            self.add("webhooks", Severity::Info, (what, why, todo));
        }
    }

    pub(super) fn dns(&mut self) {
        let silent = self.seen.dns.iter().filter(|dns| self.seen.answers.get(*dns) == Some(&false));
        let silent: Vec<String> = silent.map(|(_, name)| name.clone()).collect();
        if !silent.is_empty() {
            let what = format!("cluster DNS has no ready pod: {}", some(&silent));
            let why = "specs reach Services by name";
            let todo = "check its pods with `kubectl -n kube-system get pods -l k8s-app=kube-dns`"
                .to_owned();
            self.add("dns", Severity::Error, (what, why, todo));
        }
    }
}
