//! Limits how many suite processes start at once on a host.
//!
//! A process builds its spec tree before its first request. For a Kubernetes `e2e.test` that takes seconds of
//! CPU time. If all processes started at once, the first would be ready as late as the last. So they take
//! turns, in the order in which they were ordered. Each process 1 is in a separate queue, so that no cluster waits for
//! all processes of the others before it begins.

use std::collections::VecDeque;
use std::num::NonZero;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use std::thread::available_parallelism;
use std::time::Duration;

use multibeam_model::link::{ProcessOrder, SessionFact, StopHow};
use tokio::sync::{AcquireError, OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::time::timeout;

use crate::driver::Teardown;

/// How many processes start at once, per CPU. While one reads its binary, another can use the CPU.
const PER_CPU: usize = 2;

/// A process that has sent no request for this long no longer delays others.
pub(super) const LONGEST: Duration = Duration::from_secs(60);

/// For so long a process keeps its place in the queue while it looks at its cluster.
const QUICK_LOOK: Duration = Duration::from_secs(2);

/// The turns of a host. All workers of one program share them.
#[derive(Debug, Clone)]
pub(super) struct Starts(Arc<Semaphore>);

type Turn = Result<OwnedSemaphorePermit, AcquireError>;
type Waiting = Pin<Box<dyn Future<Output = Turn> + Send>>;

/// A request for a turn.
pub(super) enum TurnRequest {
    /// The process is first in the queue.
    First(Turn),
    /// The process has to wait for others.
    Behind(Waiting),
}

/// A message from the worker to the task of one of its processes.
#[derive(Debug)]
pub(super) enum ToProcess {
    /// An order of the coordinator, and the trace contexts that came with it.
    Order(ProcessOrder, Vec<String>),
    /// A fact of the process's session.
    Fact(SessionFact),
    /// The worker shuts down.
    Leave,
    /// For process 1 after that.
    Teardown(Teardown),
}

/// The messages to a process, in order, including those from before it was started.
#[derive(Debug)]
pub(super) struct Inbox {
    messages: mpsc::Receiver<ToProcess>,
    /// Messages that came while it waited for its turn.
    early: VecDeque<ToProcess>,
}

// === impl Starts ===

impl Starts {
    /// As many turns at once as fit the CPUs that this program may use.
    pub(super) fn of_this_host() -> Self {
        Self::at_once(PER_CPU * available_parallelism().map_or(1, NonZero::get))
    }

    fn at_once(count: usize) -> Self {
        Self(Arc::new(Semaphore::new(count)))
    }

    /// Takes the last place in the queue, without waiting.
    pub(super) fn line_up(&self) -> TurnRequest {
        let mut turn: Waiting = Box::pin(Arc::clone(&self.0).acquire_owned());
        // The first poll enters it into the semaphore's queue. The waiter polls it again later.
        match turn.as_mut().poll(&mut Context::from_waker(Waker::noop())) {
            Poll::Ready(turn) => TurnRequest::First(turn),
            Poll::Pending => TurnRequest::Behind(turn),
        }
    }
}

/// Waits for what a process needs of its cluster, and then for its turn. A process that has to wait for its cluster lines
/// up again, so that those of other clusters can start meanwhile. `None` if the process should no longer start.
pub(super) async fn turn_after<T>(
    cluster: impl Future<Output = T>,
    (starts, mut request): (Starts, TurnRequest),
    inbox: &mut Inbox,
) -> Option<(OwnedSemaphorePermit, T)> {
    tokio::pin!(cluster);
    let needed = match inbox.before_start(timeout(QUICK_LOOK, &mut cluster)).await? {
        Ok(needed) => needed,
        Err(_) => {
            drop(request);
            let needed = inbox.before_start(cluster).await?;
            request = starts.line_up();
            needed
        }
    };
    Some((request.turn(inbox).await?, needed))
}

// === impl TurnRequest ===

impl TurnRequest {
    /// Waits for the turn, which lasts until it is dropped. `None` if the process should no longer start.
    async fn turn(self, inbox: &mut Inbox) -> Option<OwnedSemaphorePermit> {
        let turn = async {
            match self {
                Self::First(turn) => turn,
                Self::Behind(turn) => turn.await,
            }
        };
        // The semaphore is never closed.
        inbox.before_start(turn).await?.ok()
    }
}

// === impl Inbox ===

impl Inbox {
    pub(super) fn new(messages: mpsc::Receiver<ToProcess>) -> Self {
        Self { messages, early: VecDeque::new() }
    }

    /// Waits for something that the start of a process needs. `None` if the process should no longer start.
    pub(super) async fn before_start<T>(&mut self, needed: impl Future<Output = T>) -> Option<T> {
        tokio::pin!(needed);
        loop {
            tokio::select! {
                biased;
                message = self.messages.recv() => match message {
                    // It has not started, so there is nothing to clean up.
                    None | Some(ToProcess::Leave | ToProcess::Order(ProcessOrder::Stop(
                        StopHow::Interrupt | StopHow::Hung | StopHow::Kill,
                    ), _)) => return None,
                    Some(message) => self.early.push_back(message),
                },
                done = &mut needed => return Some(done),
            }
        }
    }

    /// Waits until the worker shuts down. Other messages are kept.
    pub(super) async fn leave(&mut self) {
        loop {
            match self.messages.recv().await {
                None | Some(ToProcess::Leave) => return,
                Some(message) => self.early.push_back(message),
            }
        }
    }

    /// The next message, or `None` once the worker has forgotten the process. No message is lost if this is
    /// dropped before it is ready.
    pub(super) async fn recv(&mut self) -> Option<ToProcess> {
        match self.early.pop_front() {
            Some(message) => Some(message),
            None => self.messages.recv().await,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Whether a future is pending.
    async fn waits(future: &mut (impl Future + Unpin)) -> bool {
        tokio::select! {
            biased;
            _ = future => false,
            () = std::future::ready(()) => true,
        }
    }

    fn stop(how: StopHow) -> ToProcess {
        ToProcess::Order(ProcessOrder::Stop(how), Vec::new())
    }

    fn inbox() -> (mpsc::Sender<ToProcess>, Inbox) {
        let (sender, messages) = mpsc::channel(8);
        (sender, Inbox::new(messages))
    }

    #[tokio::test]
    async fn processes_take_turns_in_the_order_in_which_they_lined_up() {
        let starts = Starts::at_once(1);
        let ((_a, mut a), (_b, mut b), (_c, mut c)) = (inbox(), inbox(), inbox());
        let [first, second, third] = [(); 3].map(|()| starts.line_up());
        // The order of the polls does not matter.
        let mut third = Box::pin(third.turn(&mut c));
        assert!(waits(&mut third).await);
        let mut second = Box::pin(second.turn(&mut b));
        assert!(waits(&mut second).await);
        drop(first.turn(&mut a).await.unwrap());
        assert!(waits(&mut third).await, "it came last");
        let turn = second.await.unwrap();
        assert!(waits(&mut third).await);
        drop(turn);
        assert!(third.await.is_some());
    }

    #[tokio::test]
    async fn what_comes_meanwhile_is_kept_and_a_stop_ends_the_wait() {
        let starts = Starts::at_once(1);
        let ((_a, mut a), (sender, mut b)) = (inbox(), inbox());
        let first = starts.line_up().turn(&mut a).await.unwrap();
        let turn_request = starts.line_up();
        let orders = [ProcessOrder::NoMoreGroups, ProcessOrder::Stop(StopHow::Recall)];
        for order in orders.clone() {
            sender.send(ToProcess::Order(order, Vec::new())).await.unwrap();
        }
        let mut turn = Box::pin(turn_request.turn(&mut b));
        assert!(waits(&mut turn).await);
        drop(first);
        let turn = turn.await;
        assert!(turn.is_some());
        for order in orders {
            let message = b.recv().await;
            assert!(matches!(message, Some(ToProcess::Order(sent, _)) if sent == order));
        }

        for stop in [stop(StopHow::Interrupt), stop(StopHow::Kill), ToProcess::Leave] {
            sender.send(stop).await.unwrap();
            assert!(starts.line_up().turn(&mut b).await.is_none());
        }
        drop((turn, sender));
        assert!(starts.line_up().turn(&mut b).await.is_none(), "forgotten, though there is a turn");
    }
}
