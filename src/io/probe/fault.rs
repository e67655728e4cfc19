//! Maps errors to probe faults, separating failures of the target from failures of this node.

use std::io;

use biplane_model::ProbeFault;
use biplane_net::names::{self, NameFault};
use rustix::io::Errno;

use super::limits;

/// Truncates a text and replaces its control characters, so that a hostile target can neither flood
/// the log nor control a terminal.
pub(super) fn short(text: impl ToString) -> String {
    let text = text.to_string();
    let shown = text.chars().map(|c| if c.is_control() { ' ' } else { c });
    let mut kept: String = shown.take(limits::FAULT_CHARS).collect();
    if text.chars().nth(limits::FAULT_CHARS).is_some() {
        kept.push('…');
    }
    kept
}

/// Maps a resolution error. Only a name server's reply that the name has no address counts against
/// the target.
pub(super) fn of_name(fault: NameFault) -> ProbeFault {
    match fault {
        NameFault::None(why) => ProbeFault::Unresolved(short(why)),
        fault @ NameFault::Unknown { .. } => ProbeFault::NotProbed(short(fault)),
    }
}

/// Maps a socket error. Errors caused by this node become `NotProbed`.
pub(super) fn of_socket(error: &io::Error) -> ProbeFault {
    match error.raw_os_error() {
        Some(code) if code == Errno::AFNOSUPPORT.raw_os_error() => ProbeFault::NotProbed(short(
            format_args!("this host does not support the address family: {error}"),
        )),
        _ if names::own_fault(error) => {
            ProbeFault::NotProbed(short(format_args!("this host cannot open a socket: {error}")))
        }
        _ => match error.kind() {
            io::ErrorKind::ConnectionRefused => ProbeFault::Refused,
            io::ErrorKind::TimedOut => ProbeFault::TimedOut,
            _ => ProbeFault::Broken(short(error)),
        },
    }
}

/// Maps an HTTP/2 error.
pub(super) fn of_http2(error: &h2::Error) -> ProbeFault {
    if let Some(error) = error.get_io() {
        return of_socket(error);
    }
    if error.is_library() {
        // The `h2` library detected a protocol violation by the server.
        return ProbeFault::WrongAnswer(short(format_args!("no HTTP/2 answer: {error}")));
    }
    let reason = error.reason().map_or_else(|| error.to_string(), |reason| reason.to_string());
    if error.is_go_away() {
        return ProbeFault::Broken(short(format_args!("the server goes away (GOAWAY): {reason}")));
    }
    if error.is_reset() {
        return ProbeFault::Broken(short(format_args!("the server ended the call: {reason}")));
    }
    ProbeFault::Broken(short(error))
}

/// Maps a TLS handshake error.
pub(super) fn of_handshake(error: &io::Error) -> ProbeFault {
    let inner = error.get_ref().and_then(|inner| inner.downcast_ref::<rustls::Error>());
    match inner {
        Some(error) => ProbeFault::Tls(short(error)),
        None => ProbeFault::Broken(short(format_args!("during the TLS handshake: {error}"))),
    }
}

/// Returns the metric label for an outcome.
pub(super) const fn class(outcome: &Result<(), ProbeFault>) -> &'static str {
    match outcome {
        Ok(()) => "passed",
        Err(ProbeFault::Refused) => "refused",
        Err(ProbeFault::TimedOut) => "timed-out",
        Err(ProbeFault::Unresolved(_)) => "unresolved",
        Err(ProbeFault::Broken(_)) => "broken",
        Err(ProbeFault::Tls(_)) => "tls",
        Err(ProbeFault::WrongAnswer(_)) => "wrong-answer",
        Err(ProbeFault::NotProbed(_)) => "not-probed",
    }
}
