//! The load generator: clients that write items to a store.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use multibeam_rt::backoff::{Backoff, retry};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until};
use tonic::Status;

use crate::Outcome;
use crate::store::Store;

/// The result of a load test.
pub(crate) struct Load {
    /// The time from the first call to the last answer.
    pub(crate) elapsed: Duration,
    /// The latency of each item, in ascending order.
    latencies: Vec<Duration>,
}

impl Load {
    /// The result for items with these latencies, which took this long together.
    pub(crate) fn new(elapsed: Duration, mut latencies: Vec<Duration>) -> Self {
        latencies.sort_unstable();
        Self { elapsed, latencies }
    }

    pub(crate) fn count(&self) -> usize {
        self.latencies.len()
    }

    pub(crate) fn per_second(&self) -> f64 {
        self.count() as f64 / self.elapsed.as_secs_f64()
    }

    /// The latency that this share of the items did not exceed.
    pub(crate) fn quantile(&self, share: f64) -> Duration {
        let last = self.latencies.len().saturating_sub(1);
        let index = (share * last as f64).round() as usize;
        self.latencies.get(index).copied().unwrap_or_default()
    }
}

/// A closed loop: `callers` have one call in flight each, until all items are durable. The callers are
/// distributed over the clients, which have one connection each.
pub(crate) async fn closed_loop<S: Store>(
    clients: &[S],
    callers: usize,
    items: Vec<S::Item>,
) -> Outcome<Load> {
    let items = Arc::new(items);
    let next = Arc::new(AtomicUsize::new(0));
    let started = Instant::now();
    let mut tasks = JoinSet::new();
    for client in clients.iter().cycle().take(callers) {
        let (client, items, next) = (client.clone(), Arc::clone(&items), Arc::clone(&next));
        tasks.spawn(async move {
            let mut latencies = Vec::new();
            while let Some(item) = items.get(next.fetch_add(1, Ordering::Relaxed)) {
                let sent_at = Instant::now();
                put(&client, item).await?;
                latencies.push(sent_at.elapsed());
            }
            Ok::<_, Status>(latencies)
        });
    }
    let mut latencies = Vec::new();
    while let Some(result) = tasks.join_next().await {
        latencies.extend(result??);
    }
    Ok(Load::new(started.elapsed(), latencies))
}

/// An open loop: items are sent at a fixed rate, however long the answers take, and their latency counts from
/// the moment at which each was due.
pub(crate) async fn open_loop<S: Store>(
    clients: &[S],
    per_second: f64,
    items: Vec<S::Item>,
) -> Outcome<Load> {
    let started = Instant::now();
    let mut tasks = JoinSet::new();
    let mut latencies = Vec::with_capacity(items.len());
    for ((number, item), client) in items.into_iter().enumerate().zip(clients.iter().cycle()) {
        let due = started + Duration::from_secs_f64(number as f64 / per_second);
        // Timers have a resolution of one millisecond, so items that are due in the same one are sent
        // together.
        if due > Instant::now() {
            sleep_until(due).await;
        }
        let client = client.clone();
        tasks.spawn(async move {
            put(&client, &item).await?;
            Ok::<_, Status>(due.elapsed())
        });
        while let Some(result) = tasks.try_join_next() {
            latencies.push(result??);
        }
    }
    while let Some(result) = tasks.join_next().await {
        latencies.push(result??);
    }
    Ok(Load::new(started.elapsed(), latencies))
}

/// How often a probe is sent.
const PROBE_INTERVAL: Duration = Duration::from_millis(20);

/// Sends new items, without waiting for earlier ones, until the first is durable. Returns the time that this
/// took.
pub(crate) async fn time_to_first_write<S: Store>(
    clients: &[S],
    items: impl IntoIterator<Item = S::Item>,
) -> Outcome<Duration> {
    let started = Instant::now();
    let mut tasks = JoinSet::new();
    for (item, client) in items.into_iter().zip(clients.iter().cycle()) {
        let client = client.clone();
        tasks.spawn(async move { put(&client, &item).await });
        tokio::select! {
            Some(result) = tasks.join_next() => {
                result??;
                let elapsed = started.elapsed();
                // The others must also finish, because later checks expect their items.
                while let Some(result) = tasks.join_next().await {
                    result??;
                }
                return Ok(elapsed);
            }
            () = sleep(PROBE_INTERVAL) => {}
        }
    }
    Err("nothing became durable while there were probes (hint: is a majority alive?)".into())
}

/// Sends an item like workers do: repeats the call as long as that can help.
async fn put<S: Store>(client: &S, item: &S::Item) -> Result<(), Status> {
    retry(Backoff::SERVICE, || client.put(item.clone())).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quantiles_are_those_of_the_sorted_times() {
        let times = (1..=101).rev().map(Duration::from_millis).collect();
        let load = Load::new(Duration::from_secs(2), times);
        assert_eq!(load.quantile(0.5), Duration::from_millis(51));
        assert_eq!(load.quantile(0.99), Duration::from_millis(100));
        assert_eq!(load.quantile(1.0), Duration::from_millis(101));
        assert!((load.per_second() - 50.5).abs() < 1e-9);
    }
}
