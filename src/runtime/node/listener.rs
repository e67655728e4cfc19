//! Describes a controller's listeners in error messages.

use std::io;

/// A listener's description, its key in the controller's table of `cluster.toml` if it has one, and
/// its key in `controller.toml`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Listener(pub(crate) &'static str, Option<&'static str>, &'static str);

impl Listener {
    pub(crate) const MEMBERS: Self = Self("the other controllers", Some("peer"), "peer_listen");
    pub(crate) const API: Self = Self("the API", Some("api"), "api_listen");
    pub(crate) const DNS: Self = Self("DNS", Some("dns"), "dns_listen");
    pub(crate) const PULL_HTTP: Self = Self("the pull interfaces", None, "pull.http");
    pub(crate) const AGENT_CHECK: Self = Self("HAProxy", None, "pull.agent_check");
}

/// Returns advice for an address that cannot be bound.
pub(crate) fn help(error: &io::Error, Listener(_, shared, own): &Listener) -> String {
    let (first, or_else) = shared.map_or_else(Default::default, |key| {
        (
            format!("`{key}` of this controller in cluster.toml, or "),
            format!(", or else `{key}` in cluster.toml"),
        )
    });
    match error.kind() {
        io::ErrorKind::AddrInUse => format!(
            "Another process uses this port: is this controller running already? If not, choose another port: {first}`{own}` in controller.toml"
        ),
        io::ErrorKind::PermissionDenied => format!(
            "The port needs a privilege, or choose one above 1023: {first}`{own}` in controller.toml"
        ),
        io::ErrorKind::AddrNotAvailable => {
            format!(
                "This host has no such address: name one that it has in controller.toml (`{own}`)"
            )
        }
        _ => format!("Check the address: `{own}` in controller.toml{or_else}"),
    }
}
