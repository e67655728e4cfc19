//! TLS settings that a reload replaces while the process runs.

use tokio::sync::watch;

/// The value that is in force. Clones share it.
#[derive(Clone, Debug)]
pub struct Current<T>(watch::Sender<T>);

impl<T: Clone> Current<T> {
    /// Begins with this value.
    pub fn new(value: T) -> Self {
        Self(watch::Sender::new(value))
    }

    /// The value now.
    pub fn get(&self) -> T {
        self.0.borrow().clone()
    }

    /// Replaces the value and wakes all tasks that wait for a change.
    pub fn set(&self, value: T) {
        self.0.send_replace(value);
    }

    /// The changes from now on.
    pub fn changes(&self) -> Changes<T> {
        Changes(self.0.subscribe())
    }
}

/// Waits for the changes of a [`Current`].
#[derive(Debug)]
pub struct Changes<T>(watch::Receiver<T>);

impl<T: Clone> Changes<T> {
    /// The newest value, once there is one that was not returned before. Cancel-safe.
    pub async fn next(&mut self) -> T {
        if self.0.changed().await.is_err() {
            std::future::pending::<()>().await;
        }
        self.0.borrow_and_update().clone()
    }
}
