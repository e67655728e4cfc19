//! Parses the public endpoint (`public_endpoint`) of a route: its address and its check.

use std::time::Duration;

use biplane_kernel::ledger::PublicEndpointCheck;
use biplane_model::{Endpoint, ProbeKind};

use super::super::host::endpoint;
use super::super::limits;
use super::super::reader::Section;
use super::super::renamed::PUBLIC_ENDPOINT;
use super::checks;

/// Default timeout for the check of a public endpoint. It exceeds that of a health check, because
/// the path from outside is longer.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(1);
/// The keys whose presence means that the table defines a check.
const CHECK_KEYS: [&str; 13] = [
    "kind",
    "host",
    "tls",
    "tls_verify",
    "path",
    "status",
    "ca",
    "headers",
    "basic_auth",
    "http2",
    "header",
    "body_contains",
    "service",
];

/// Reads `public_endpoint`: either `HOST:PORT`, or a table with `endpoint` and the keys of a check.
/// `in_time` is the verification timeout of a switchover, which the check's timeout must not
/// exceed.
pub(super) fn read(
    route: &Section<'_>,
    in_time: Option<Duration>,
) -> (Option<Endpoint>, Option<Box<PublicEndpointCheck>>) {
    let key = route.key(PUBLIC_ENDPOINT);
    let Some(section) = route.text_or_table(key) else {
        return (route.parsed_or_none(key, "\"HOST:PORT\"", endpoint), None);
    };
    let door = section.parsed("endpoint", "\"HOST:PORT\"", endpoint);
    let named = CHECK_KEYS.into_iter().any(|key| section.has(key));
    let kind = named.then(|| checks::read(&section)).flatten();
    let most = in_time.unwrap_or(Duration::MAX);
    let own = section.time_or_none("timeout", &limits::TIMEOUT);
    let timeout = own.unwrap_or_else(|| DEFAULT_TIMEOUT.min(most));
    if timeout > most {
        let own = limits::words(timeout);
        let most = limits::words(most);
        let what =
            format!("{own} is longer than the time in which a switchover is verified ({most})");
        let write = format!("write at most \"{most}\", or a longer timing.verify_timeout");
        section.fault(&section.place_of("timeout"), "timeout", what, &write);
    }
    section.finish();
    let kind = kind.filter(|kind| {
        let aimed = matches!(
            kind,
            ProbeKind::Http(_) | ProbeKind::Tcp | ProbeKind::Tls(_) | ProbeKind::Grpc(_)
        );
        if !aimed {
            let what = format!("a check of kind `{}` cannot test a public endpoint", kind.word());
            let write = "write \"http\", \"grpc\", \"tls\" or \"tcp\"";
            section.fault(&section.place_of("kind"), "kind", what, write);
        }
        aimed
    });
    (door, kind.map(|kind| Box::new(PublicEndpointCheck { kind, timeout })))
}
