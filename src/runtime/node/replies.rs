//! Matches the kernel's replies to pending requests.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use biplane_kernel::controller::{RequestId, Response};
use tokio::sync::oneshot;

use crate::limits::OPEN_REQUESTS;

type Open = BTreeMap<RequestId, oneshot::Sender<Response>>;

/// The table of pending requests. Clones share it.
#[derive(Clone, Debug, Default)]
pub struct Replies {
    open: Arc<Mutex<Open>>,
    last: Arc<AtomicU64>,
}

/// A pending request. Dropping it frees its slot in the table.
#[derive(Debug)]
pub struct PendingReply {
    /// The id under which to submit the request.
    pub id: RequestId,
    reply: oneshot::Receiver<Response>,
    replies: Replies,
}

impl Replies {
    /// Allocates a request id and a slot for its reply. Returns `None` if too many requests are
    /// pending.
    pub fn register(&self) -> Option<PendingReply> {
        let id = RequestId(self.last.fetch_add(1, Ordering::Relaxed) + 1);
        let (sender, reply) = oneshot::channel();
        let mut open = self.lock();
        if open.len() >= OPEN_REQUESTS {
            return None;
        }
        open.insert(id, sender);
        drop(open);
        Some(PendingReply { id, reply, replies: self.clone() })
    }

    /// Delivers a reply if its request is still pending. Never blocks.
    pub fn reply(&self, id: RequestId, response: Response) {
        let waiting = self.lock().remove(&id);
        if let Some(waiting) = waiting {
            // The requester may have just given up.
            let _ = waiting.send(response);
        }
    }

    fn lock(&self) -> MutexGuard<'_, Open> {
        self.open.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl PendingReply {
    /// Waits for the reply. If the kernel has stopped, none comes, so the caller needs a timeout.
    pub async fn reply(&mut self) -> Option<Response> {
        (&mut self.reply).await.ok()
    }
}

impl Drop for PendingReply {
    fn drop(&mut self) {
        self.replies.lock().remove(&self.id);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn replies_are_matched_to_requests_by_id() {
        let replies = Replies::default();
        let mut a = replies.register().unwrap();
        let mut b = replies.register().unwrap();
        replies.reply(b.id, Response::Done);
        replies.reply(a.id, Response::Unknown { settle: "/v1/x".to_owned() });
        assert!(matches!(b.reply().await, Some(Response::Done)));
        assert!(matches!(a.reply().await, Some(Response::Unknown { .. })));
    }

    #[test]
    fn pending_requests_are_bounded_and_freed_on_drop() {
        let replies = Replies::default();
        let places: Vec<_> = std::iter::from_fn(|| replies.register()).collect();
        assert_eq!(places.len(), OPEN_REQUESTS);
        drop(places);
        assert!(replies.register().is_some());
        assert!(replies.lock().is_empty());
    }
}
