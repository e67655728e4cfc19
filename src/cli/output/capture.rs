//! Captures the output of a command instead of writing it to standard output and standard error.

use std::cell::RefCell;

/// The captured output of a command.
#[derive(Debug, Default)]
pub(crate) struct Printed {
    /// Standard output.
    pub(crate) out: String,
    /// Standard error.
    pub(crate) err: String,
}

thread_local! {
    static PRINTED: RefCell<Option<Printed>> = const { RefCell::new(None) };
}

/// Runs a command and returns what it printed on this thread.
pub(crate) fn printed_by<T>(command: impl FnOnce() -> T) -> (T, Printed) {
    PRINTED.set(Some(Printed::default()));
    let result = command();
    (result, PRINTED.take().unwrap_or_default())
}

/// Appends to the captured output. Returns `false` if this thread is not capturing, in which case
/// the caller prints.
pub(crate) fn collect(add: impl FnOnce(&mut Printed)) -> bool {
    PRINTED.with_borrow_mut(|printed| printed.as_mut().map(add).is_some())
}
