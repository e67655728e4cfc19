//! Collects what a command prints, instead of writing it to the streams of the process.

use std::cell::RefCell;

/// What a command printed.
#[derive(Debug, Default)]
pub(super) struct Printed {
    /// Standard output.
    pub(super) out: String,
    /// Standard error.
    pub(super) err: String,
}

thread_local! {
    static PRINTED: RefCell<Option<Printed>> = const { RefCell::new(None) };
}

/// Runs a command and returns what it printed on this thread.
pub(super) fn printed_by<T>(command: impl FnOnce() -> T) -> (T, Printed) {
    PRINTED.set(Some(Printed::default()));
    let result = command();
    (result, PRINTED.take().unwrap_or_default())
}

/// Adds to the collected output. Returns false if this thread collects none: the caller then prints.
pub(super) fn collect(add: impl FnOnce(&mut Printed)) -> bool {
    PRINTED.with_borrow_mut(|printed| printed.as_mut().map(add).is_some())
}
