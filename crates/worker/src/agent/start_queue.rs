//! Limits how many suite processes start at once on a host.
//!
//! A process builds its spec tree before its first request. For a Kubernetes `e2e.test` that takes seconds of CPU time.
//! If all processes started at once, they would compete for the CPUs, and none would be ready early. So they wait for a
//! permit, in FIFO order. Each cluster's process 1 uses a separate queue, so that a cluster can start without waiting
//! for all processes of the other clusters.

use std::collections::VecDeque;
use std::num::NonZero;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use std::thread::available_parallelism;
use std::time::Duration;

use multibeam_model::link::{ProcessOrder, SessionFact, StopMode};
use tokio::sync::{AcquireError, OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::time::timeout;

use crate::driver::TeardownPermission;

/// How many processes start at once, per CPU. While one reads its binary, another can use the CPU.
const STARTS_PER_CPU: usize = 2;

/// A process normally releases its permit with its first request. After this long, the permit is released anyway.
pub(super) const MAX_PERMIT_TIME: Duration = Duration::from_secs(60);

/// How long a process keeps its queue position while it waits for its cluster.
const CLUSTER_WAIT_IN_QUEUE: Duration = Duration::from_secs(2);

/// A host's start permits, shared by all workers in this OS process.
#[derive(Debug, Clone)]
pub(super) struct StartQueue(Arc<Semaphore>);

type PermitResult = Result<OwnedSemaphorePermit, AcquireError>;
type PermitFuture = Pin<Box<dyn Future<Output = PermitResult> + Send>>;

/// A position in the start queue.
pub(super) enum PermitRequest {
    /// A permit was available at once.
    Granted(PermitResult),
    /// The process has to wait for others.
    Queued(PermitFuture),
}

/// A message from the worker to the task of one of its processes.
#[derive(Debug)]
pub(super) enum ProcessMessage {
    /// An order of the coordinator, and the trace contexts that came with it.
    Order(ProcessOrder, Vec<String>),
    /// The result of a `BeforeSuite` node in the Ginkgo run that the process belongs to.
    BeforeSuiteResult(SessionFact),
    /// The worker shuts down.
    WorkerShutdown,
    /// During shutdown, tells process 1 whether it may tear its suite down.
    Teardown(TeardownPermission),
}

/// The messages to a process, in order, including those from before it was started.
#[derive(Debug)]
pub(super) struct ProcessInbox {
    messages: mpsc::Receiver<ProcessMessage>,
    /// Messages that arrived while the task waited for something else.
    buffered: VecDeque<ProcessMessage>,
}

impl StartQueue {
    /// A queue sized for the available CPUs.
    pub(super) fn for_this_host() -> Self {
        Self::with_permits(STARTS_PER_CPU * available_parallelism().map_or(1, NonZero::get))
    }

    fn with_permits(count: usize) -> Self {
        Self(Arc::new(Semaphore::new(count)))
    }

    /// Joins the end of the queue, without waiting.
    pub(super) fn enqueue(&self) -> PermitRequest {
        let mut permit: PermitFuture = Box::pin(Arc::clone(&self.0).acquire_owned());
        // The first poll adds the future to the semaphore's queue. `PermitRequest::acquire` polls it again later.
        match permit.as_mut().poll(&mut Context::from_waker(Waker::noop())) {
            Poll::Ready(permit) => PermitRequest::Granted(permit),
            Poll::Pending => PermitRequest::Queued(permit),
        }
    }
}

/// Awaits `wait_for_cluster`, and then a start permit. If the cluster takes long, the process requeues, so that
/// processes of other clusters can start meanwhile. `None` if the process should no longer start.
pub(super) async fn acquire_permit_after<T>(
    wait_for_cluster: impl Future<Output = T>,
    (queue, mut request): (StartQueue, PermitRequest),
    inbox: &mut ProcessInbox,
) -> Option<(OwnedSemaphorePermit, T)> {
    tokio::pin!(wait_for_cluster);
    let output =
        match inbox.unless_stopped(timeout(CLUSTER_WAIT_IN_QUEUE, &mut wait_for_cluster)).await? {
            Ok(output) => output,
            Err(_) => {
                drop(request);
                let output = inbox.unless_stopped(wait_for_cluster).await?;
                request = queue.enqueue();
                output
            }
        };
    Some((request.acquire(inbox).await?, output))
}

impl PermitRequest {
    /// Waits for the permit. `None` if the process should no longer start.
    async fn acquire(self, inbox: &mut ProcessInbox) -> Option<OwnedSemaphorePermit> {
        let permit = async {
            match self {
                Self::Granted(permit) => permit,
                Self::Queued(permit) => permit.await,
            }
        };
        // The semaphore is never closed.
        inbox.unless_stopped(permit).await?.ok()
    }
}

impl ProcessInbox {
    pub(super) fn new(messages: mpsc::Receiver<ProcessMessage>) -> Self {
        Self { messages, buffered: VecDeque::new() }
    }

    /// Awaits `future` before the process starts, buffering messages. `None` if the process should no longer start.
    pub(super) async fn unless_stopped<T>(&mut self, future: impl Future<Output = T>) -> Option<T> {
        tokio::pin!(future);
        loop {
            tokio::select! {
                biased;
                message = self.messages.recv() => match message {
                    // The process has not started, so there is nothing to clean up.
                    None | Some(ProcessMessage::WorkerShutdown | ProcessMessage::Order(ProcessOrder::Stop(
                        StopMode::Interrupt | StopMode::Hung | StopMode::Kill,
                    ), _)) => return None,
                    Some(message) => self.buffered.push_back(message),
                },
                output = &mut future => return Some(output),
            }
        }
    }

    /// Waits until the worker shuts down. Other messages are kept.
    pub(super) async fn wait_for_shutdown(&mut self) {
        loop {
            match self.messages.recv().await {
                None | Some(ProcessMessage::WorkerShutdown) => return,
                Some(message) => self.buffered.push_back(message),
            }
        }
    }

    /// The next message, or `None` once the worker has dropped the process. Cancel safe.
    pub(super) async fn recv(&mut self) -> Option<ProcessMessage> {
        match self.buffered.pop_front() {
            Some(message) => Some(message),
            None => self.messages.recv().await,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn is_pending(future: &mut (impl Future + Unpin)) -> bool {
        tokio::select! {
            biased;
            _ = future => false,
            () = std::future::ready(()) => true,
        }
    }

    fn stop(how: StopMode) -> ProcessMessage {
        ProcessMessage::Order(ProcessOrder::Stop(how), Vec::new())
    }

    fn inbox() -> (mpsc::Sender<ProcessMessage>, ProcessInbox) {
        let (sender, messages) = mpsc::channel(8);
        (sender, ProcessInbox::new(messages))
    }

    #[tokio::test]
    async fn permits_are_granted_in_fifo_order() {
        let starts = StartQueue::with_permits(1);
        let ((_a, mut a), (_b, mut b), (_c, mut c)) = (inbox(), inbox(), inbox());
        let [first, second, third] = [(); 3].map(|()| starts.enqueue());
        // The order of the polls does not matter.
        let mut third = Box::pin(third.acquire(&mut c));
        assert!(is_pending(&mut third).await);
        let mut second = Box::pin(second.acquire(&mut b));
        assert!(is_pending(&mut second).await);
        drop(first.acquire(&mut a).await.unwrap());
        assert!(is_pending(&mut third).await, "it came last");
        let permit = second.await.unwrap();
        assert!(is_pending(&mut third).await);
        drop(permit);
        assert!(third.await.is_some());
    }

    #[tokio::test]
    async fn messages_are_buffered_while_queued_and_a_stop_ends_the_wait() {
        let starts = StartQueue::with_permits(1);
        let ((_a, mut a), (sender, mut b)) = (inbox(), inbox());
        let first = starts.enqueue().acquire(&mut a).await.unwrap();
        let permit_request = starts.enqueue();
        let orders = [ProcessOrder::NoMoreGroups, ProcessOrder::Stop(StopMode::Recall)];
        for order in orders.clone() {
            sender.send(ProcessMessage::Order(order, Vec::new())).await.unwrap();
        }
        let mut permit = Box::pin(permit_request.acquire(&mut b));
        assert!(is_pending(&mut permit).await);
        drop(first);
        let permit = permit.await;
        assert!(permit.is_some());
        for order in orders {
            let message = b.recv().await;
            assert!(matches!(message, Some(ProcessMessage::Order(sent, _)) if sent == order));
        }

        for stop in
            [stop(StopMode::Interrupt), stop(StopMode::Kill), ProcessMessage::WorkerShutdown]
        {
            sender.send(stop).await.unwrap();
            assert!(starts.enqueue().acquire(&mut b).await.is_none());
        }
        drop((permit, sender));
        assert!(
            starts.enqueue().acquire(&mut b).await.is_none(),
            "forgotten, though there is a turn"
        );
    }
}
