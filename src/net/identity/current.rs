//! TLS settings that a reload replaces while the process runs.

use tokio::sync::watch;

/// A value that can be replaced at run time. Clones share it.
#[derive(Clone, Debug)]
pub struct Current<T>(watch::Sender<T>);

impl<T: Clone> Current<T> {
    pub fn new(value: T) -> Self {
        Self(watch::Sender::new(value))
    }

    /// Returns the current value.
    pub fn get(&self) -> T {
        self.0.borrow().clone()
    }

    /// Replaces the value and wakes all tasks that wait for a change.
    pub fn set(&self, value: T) {
        self.0.send_replace(value);
    }

    /// Subscribes to later changes.
    pub fn changes(&self) -> Changes<T> {
        Changes(self.0.subscribe())
    }
}

/// A subscription to the changes of a [`Current`].
#[derive(Debug)]
pub struct Changes<T>(watch::Receiver<T>);

impl<T: Clone> Changes<T> {
    /// Waits for a change, and returns the newest value. Cancel-safe.
    pub async fn next(&mut self) -> T {
        if self.0.changed().await.is_err() {
            std::future::pending::<()>().await;
        }
        self.0.borrow_and_update().clone()
    }
}
