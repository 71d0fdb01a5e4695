//! Converts between the API's Lease object and [`LeaseView`].

use std::collections::BTreeMap;
use std::time::Duration;

use jiff::Timestamp;
use k8s_openapi::api::coordination::v1::{Lease, LeaseSpec};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{MicroTime, ObjectMeta};

use super::LockSettings;
use super::decide::LeaseView;

const RUN_ANNOTATION: &str = "multibeam.io/run";
const MEMBERS_ANNOTATION: &str = "multibeam.io/members";

/// Converts a Lease. The view's `run` is `None` if Multibeam did not write the Lease.
pub(crate) fn to_view(lease: &Lease) -> LeaseView {
    let spec = lease.spec.clone().unwrap_or_default();
    let annotation = |key: &str| {
        lease.metadata.annotations.as_ref().and_then(|annotations| annotations.get(key))
    };
    let members: BTreeMap<String, Timestamp> = annotation(MEMBERS_ANNOTATION)
        .and_then(|text| serde_json::from_str(text).ok())
        .unwrap_or_default();
    LeaseView {
        holder: spec.holder_identity.unwrap_or_default(),
        run: annotation(RUN_ANNOTATION).cloned(),
        members,
        renewed: spec.renew_time.map(|time| time.0),
        duration: Duration::from_secs(
            spec.lease_duration_seconds.unwrap_or(0).max(0).unsigned_abs().into(),
        ),
    }
}

/// Builds the Lease object to write, by applying `view` to the `previous` object. The previous `resourceVersion` is
/// kept, so the write fails if another client has written in between.
pub(crate) fn from_view(
    previous: Option<&Lease>,
    view: &LeaseView,
    settings: &LockSettings,
) -> Lease {
    let mut lease = previous.cloned().unwrap_or_else(|| Lease {
        metadata: ObjectMeta {
            name: Some(settings.name.clone()),
            namespace: Some(settings.namespace.clone()),
            ..ObjectMeta::default()
        },
        spec: None,
    });
    let before = lease.spec.take().unwrap_or_default();
    let is_same_holder =
        previous.is_some() && before.holder_identity.as_deref() == Some(view.holder.as_str());
    let annotations = lease.metadata.annotations.get_or_insert_default();
    let members = serde_json::to_string(&view.members).expect("a map of texts always becomes JSON");
    annotations.insert(MEMBERS_ANNOTATION.to_owned(), members);
    if let Some(run) = &view.run {
        annotations.insert(RUN_ANNOTATION.to_owned(), run.clone());
    }
    lease.spec = Some(LeaseSpec {
        holder_identity: Some(view.holder.clone()),
        lease_duration_seconds: Some(i32::try_from(view.duration.as_secs()).unwrap_or(i32::MAX)),
        renew_time: view.renewed.map(MicroTime),
        acquire_time: if is_same_holder {
            before.acquire_time
        } else {
            view.renewed.map(MicroTime)
        },
        lease_transitions: match (is_same_holder, previous) {
            (true, _) => before.lease_transitions,
            (false, None) => Some(0),
            (false, Some(_)) => Some(before.lease_transitions.unwrap_or(0).saturating_add(1)),
        },
        ..before
    });
    lease
}

#[cfg(test)]
mod tests {
    use super::super::LockMember;
    use super::super::decide::renewed_lease;
    use super::*;

    fn member(run: &str) -> LockMember {
        LockMember { run: run.into(), host: "h".into(), worker: "w".into() }
    }

    #[test]
    fn a_lease_round_trips() {
        let now = Timestamp::from_second(1_700_000_000).unwrap();
        let settings = LockSettings::default();
        let view = renewed_lease(now, None, settings.duration, &member("r1"));
        let lease = from_view(None, &view, &settings);
        assert_eq!(lease.metadata.name.as_deref(), Some("multibeam-run"));
        assert_eq!(lease.metadata.namespace.as_deref(), Some("kube-system"));
        let text = serde_json::to_string(&lease).unwrap();
        assert_eq!(to_view(&serde_json::from_str(&text).unwrap()), view);
    }

    #[test]
    fn a_change_of_holder_is_counted_and_dated() {
        let settings = LockSettings::default();
        let first = Timestamp::from_second(1_700_000_000).unwrap();
        let later = Timestamp::from_second(1_700_000_100).unwrap();
        let one = from_view(
            None,
            &renewed_lease(first, None, settings.duration, &member("r1")),
            &settings,
        );
        let again = from_view(
            Some(&one),
            &renewed_lease(later, Some(&to_view(&one)), settings.duration, &member("r1")),
            &settings,
        );
        let spec = again.spec.clone().unwrap();
        assert_eq!((spec.lease_transitions, spec.acquire_time), (Some(0), Some(MicroTime(first))));
        let two = from_view(
            Some(&again),
            &renewed_lease(later, Some(&to_view(&again)), settings.duration, &member("r2")),
            &settings,
        );
        let spec = two.spec.unwrap();
        assert_eq!((spec.lease_transitions, spec.acquire_time), (Some(1), Some(MicroTime(later))));
    }

    #[test]
    fn malformed_leases_are_tolerated() {
        let view = to_view(&Lease::default());
        assert_eq!((view.holder.as_str(), view.run, view.duration), ("", None, Duration::ZERO));
    }
}
