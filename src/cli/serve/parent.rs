//! Ties the lifetime of this process to its parent, even if the parent is killed.

use rustix::process::{Pid, Signal, getppid, set_parent_process_death_signal};

use crate::exit::Failure;

/// Asks Linux to kill this process when the thread that started it ends. Then checks that the
/// parent still exists, because it may have died before the request.
///
/// The signal is SIGKILL because a stopped process reacts to no other.
pub(crate) fn bind(parent: Option<i32>) -> Result<(), Failure> {
    let Some(parent) = parent else { return Ok(()) };
    set_parent_process_death_signal(Some(Signal::KILL)).map_err(|error| {
        Failure::failed(format!("cannot bind this process to process {parent}: {error}"), "")
    })?;
    match getppid() {
        Some(actual) if Pid::from_raw(parent) == Some(actual) => Ok(()),
        _ => Err(Failure::failed(
            format!("process {parent} did not start this one, or has ended"),
            "--parent is for programs that start biplane as a child",
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn binding_to_a_process_other_than_the_parent_fails() {
        assert!(bind(Some(i32::MAX)).is_err());
        // Clear the signal again, so that it cannot kill the test process.
        set_parent_process_death_signal(None).unwrap();
        assert!(bind(None).is_ok());
    }
}
