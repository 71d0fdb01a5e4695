//! The queue of Raft messages to one other aggregator.

use std::collections::VecDeque;
use std::sync::{Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use tokio::sync::{Notify, watch};

use super::config::{MAX_ENVELOPE_BYTES, MAX_ENVELOPE_MESSAGES, PeerLimits};

/// A bounded queue that never blocks its writer: a message that does not fit is dropped. Dropping is safe, because Raft
/// resends whatever a member is missing.
#[derive(Debug)]
pub(super) struct Queue {
    limits: PeerLimits,
    state: Mutex<State>,
    changed: Notify,
    closed: watch::Sender<bool>,
}

#[derive(Debug, Default)]
struct State {
    messages: VecDeque<Bytes>,
    bytes: usize,
    /// Whether something was dropped since messages were last taken.
    has_dropped: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum PushOutcome {
    Queued,
    /// The message was dropped, and no other was dropped since the last batch was taken.
    FirstDropped,
    Dropped,
}

impl Queue {
    pub(super) fn new(limits: PeerLimits) -> Self {
        Self {
            limits,
            state: Mutex::default(),
            changed: Notify::new(),
            closed: watch::Sender::new(false),
        }
    }

    pub(super) fn push(&self, message: Bytes) -> PushOutcome {
        let mut state = self.lock();
        let fits = state.messages.len() < self.limits.messages
            && state.bytes.saturating_add(message.len()) <= self.limits.bytes;
        if self.is_closed() || !(fits || state.messages.is_empty()) {
            let first = !std::mem::replace(&mut state.has_dropped, true);
            return if first { PushOutcome::FirstDropped } else { PushOutcome::Dropped };
        }
        state.bytes += message.len();
        state.messages.push_back(message);
        drop(state);
        self.changed.notify_one();
        PushOutcome::Queued
    }

    /// Waits for messages, and takes as many as fit into one envelope; `None` if the queue is closed and empty.
    /// Supports a single reader, and is cancel-safe.
    pub(super) async fn next_batch(&self) -> Option<Vec<Bytes>> {
        loop {
            // Read first, or a message that comes together with the closing would be left behind.
            let was_closed = self.is_closed();
            let taken = self.pop_batch();
            if !taken.is_empty() {
                return Some(taken);
            }
            if was_closed {
                return None;
            }
            self.changed.notified().await;
        }
    }

    fn pop_batch(&self) -> Vec<Bytes> {
        let mut state = self.lock();
        let mut taken = Vec::new();
        let mut bytes = 0;
        while let Some(next) = state.messages.front().map(Bytes::len) {
            let fits = bytes + next <= MAX_ENVELOPE_BYTES && taken.len() < MAX_ENVELOPE_MESSAGES;
            if !fits && !taken.is_empty() {
                break;
            }
            bytes += next;
            taken.extend(state.messages.pop_front());
        }
        state.bytes -= bytes;
        state.has_dropped &= taken.is_empty();
        taken
    }

    /// Drops everything that is waiting.
    pub(super) fn clear(&self) {
        let mut state = self.lock();
        state.messages = VecDeque::new();
        state.bytes = 0;
        state.has_dropped = false;
    }

    /// Rejects further messages. Queued ones can still be taken.
    pub(super) fn close(&self) {
        self.closed.send_replace(true);
        self.changed.notify_one();
    }

    /// Returns when the queue is closed.
    pub(super) async fn closed(&self) {
        // The sender lives as long as `self`.
        let _ = self.closed.subscribe().wait_for(|closed| *closed).await;
    }

    fn is_closed(&self) -> bool {
        *self.closed.borrow()
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;

    use super::*;

    fn queue(messages: usize, bytes: usize) -> Queue {
        Queue::new(PeerLimits { messages, bytes, ..PeerLimits::default() })
    }

    #[tokio::test]
    async fn overflowing_messages_are_dropped_and_reported_once() {
        let queue = queue(3, 100);
        let message = |len| Bytes::from(vec![0; len]);
        assert_eq!(queue.push(message(300)), PushOutcome::Queued, "it is alone");
        assert_eq!(queue.push(message(1)), PushOutcome::FirstDropped);
        assert_eq!(queue.push(message(1)), PushOutcome::Dropped);
        assert_eq!(queue.next_batch().await.unwrap().len(), 1);
        for _ in 0..3 {
            assert_eq!(queue.push(message(1)), PushOutcome::Queued);
        }
        assert_eq!(queue.push(message(1)), PushOutcome::FirstDropped, "too many");
        queue.clear();
        assert_eq!(queue.push(message(90)), PushOutcome::Queued);
        assert_eq!(queue.push(message(11)), PushOutcome::FirstDropped, "too long together");
        queue.close();
        assert_eq!(queue.push(message(1)), PushOutcome::Dropped);
        assert_eq!(queue.next_batch().await.unwrap().len(), 1);
        assert_eq!(queue.next_batch().await, None);
    }

    #[test]
    fn a_message_that_comes_together_with_the_closing_is_taken() {
        let queue = queue(3, 100);
        std::thread::scope(|scope| {
            let mut reader = None;
            // Holds the reader where it asks whether the queue is closed.
            queue.closed.send_modify(|closed| {
                reader = Some(scope.spawn(|| queue.next_batch().now_or_never()));
                std::thread::sleep(std::time::Duration::from_millis(50));
                queue.lock().messages.push_back(Bytes::new());
                *closed = true;
            });
            assert_eq!(reader.unwrap().join().unwrap(), Some(Some(vec![Bytes::new()])));
        });
    }

    #[tokio::test]
    async fn envelopes_are_bounded_and_in_order() {
        let queue = queue(10_000, 1 << 30);
        for number in 0..3000_u32 {
            queue.push(number.to_le_bytes().to_vec().into());
        }
        let large = Bytes::from(vec![1; MAX_ENVELOPE_BYTES + 1]);
        queue.push(large.clone());
        queue.push(large);
        let mut sizes = Vec::new();
        let mut next = 0_u32;
        for _ in 0..5 {
            let taken = queue.next_batch().await.unwrap();
            sizes.push(taken.len());
            for message in taken.iter().filter(|message| message.len() == 4) {
                assert_eq!(message[..], next.to_le_bytes());
                next += 1;
            }
        }
        assert_eq!(sizes, [1024, 1024, 952, 1, 1]);
    }
}
