//! Tracks a service's readiness for `/ready`. Each component has a latch, which it holds while it is not ready, and
//! releases when it is.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard};

use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::gauge::ConstGauge;

/// The latches of a service. It is ready when all of them are released. Cheap to clone.
#[derive(Clone, Debug, Default)]
pub struct Readiness {
    shared: Arc<Mutex<BTreeMap<&'static str, LatchState>>>,
}

/// The readiness of one component. It starts as not ready. Dropping it leaves the service permanently not ready.
#[derive(Debug)]
pub struct ReadinessLatch {
    name: &'static str,
    readiness: Readiness,
}

/// A component that is not ready, and why.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnreadyComponent {
    /// The name of the component's latch.
    pub name: &'static str,
    /// The human-readable reason.
    pub reason: Cow<'static, str>,
}

impl fmt::Display for UnreadyComponent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.name, self.reason)
    }
}

/// Why a latch is held; `None` when it is released.
type LatchState = Option<(Cow<'static, str>, Cause)>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Cause {
    Problem,
    /// The service is healthy, and waits for other services.
    Waiting,
}

impl Readiness {
    /// Creates a readiness without latches.
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds a latch. `name` appears in `/ready` and as a metric label, so it must be one of a few fixed words, such as
    /// `leader`.
    pub fn latch(&self, name: &'static str) -> ReadinessLatch {
        let before = self.lock().insert(name, Some(("starting".into(), Cause::Problem)));
        debug_assert!(before.is_none(), "two latches are called {name}");
        ReadinessLatch { name, readiness: self.clone() }
    }

    /// The components that are not ready, by name; empty when the service is ready.
    pub fn unready(&self) -> Vec<UnreadyComponent> {
        let unready = |(&name, state): (&&'static str, &LatchState)| {
            state.clone().map(|(reason, _)| UnreadyComponent { name, reason })
        };
        self.lock().iter().filter_map(unready).collect()
    }

    pub(super) fn has_problem(&self) -> bool {
        self.lock().values().flatten().any(|(_, cause)| *cause == Cause::Problem)
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<&'static str, LatchState>> {
        self.shared.lock().expect("nothing that can panic runs under this lock")
    }

    fn set(&self, name: &'static str, state: LatchState) {
        let before = self.lock().insert(name, state.clone()).flatten();
        if before != state {
            match state {
                None => tracing::info!(latch = name, "ready"),
                Some((reason, _)) => tracing::warn!(latch = name, %reason, "not ready"),
            }
        }
    }
}

impl ReadinessLatch {
    /// Marks this component as ready.
    pub fn set_ready(&self) {
        self.readiness.set(self.name, None);
    }

    /// Marks this component as not ready. `reason` is human-readable, such as `no leader` or `the disk is full`.
    pub fn set_unready(&self, reason: impl Into<Cow<'static, str>>) {
        self.readiness.set(self.name, Some((reason.into(), Cause::Problem)));
    }

    /// Marks this component as waiting for other services. This is like [`Self::set_unready`], but `/ready?waiting=ok`
    /// still answers 200, so that a rollout continues.
    pub fn set_waiting(&self, reason: impl Into<Cow<'static, str>>) {
        self.readiness.set(self.name, Some((reason.into(), Cause::Waiting)));
    }
}

impl Drop for ReadinessLatch {
    fn drop(&mut self) {
        self.readiness.lock().insert(self.name, Some(("it has ended".into(), Cause::Problem)));
    }
}

/// One gauge per latch: 1 when it is released.
impl Collector for Readiness {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let mut family = encoder.encode_descriptor(
            "ready",
            "Whether a part of the service is ready",
            None,
            MetricType::Gauge,
        )?;
        for (name, state) in self.lock().iter() {
            let ready = ConstGauge::new(i64::from(state.is_none()));
            ready.encode(family.encode_family(&[("part", *name)])?)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ready_means_that_every_latch_is_released() {
        let readiness = Readiness::new();
        assert_eq!(readiness.unready(), []);
        let (leader, disk) = (readiness.latch("leader"), readiness.latch("disk"));
        assert_eq!(readiness.unready().len(), 2);
        leader.set_ready();
        disk.set_ready();
        assert_eq!(readiness.unready(), []);
        leader.set_unready("no leader since 3 s");
        let [unready] = &readiness.unready()[..] else { panic!("one is unready") };
        assert_eq!(unready.to_string(), "leader: no leader since 3 s");
        assert!(readiness.has_problem());
        leader.set_waiting("standby");
        assert_eq!((readiness.unready().len(), readiness.has_problem()), (1, false));
        leader.set_ready();
        drop(disk);
        assert_eq!(readiness.unready()[0].to_string(), "disk: it has ended");
    }
}
