//! A gateway's report on its files: where they say that it runs, when its certificates expire, and
//! whether it has rejected a change.

use std::collections::BTreeMap;
use std::net::IpAddr;

use biplane_gateway::Listen;
use biplane_model::{SiteName, WatchedCertificate};
use biplane_net::identity::{watch_bundle, watch_listener};

use super::parts::GatewayParts;

/// The state of a gateway's files.
#[derive(Clone, Debug)]
pub(crate) struct FilesInUse {
    pub(crate) site: Option<SiteName>,
    pub(crate) public_addresses: Vec<IpAddr>,
    pub(crate) certificates: Vec<WatchedCertificate>,
    /// Why the last change of the files was rejected, if it was.
    pub(crate) rejected: Option<String>,
}

impl FilesInUse {
    /// Describes settings that have just been applied, and reads their certificates.
    pub(super) fn read(parts: &GatewayParts) -> Self {
        let mut certificates = watched_certificates(&parts.settings.listeners);
        if let Some(acme) = &parts.acme {
            certificates
                .extend(acme.names.iter().flat_map(|name| watch_listener(&acme.certificate(name))));
            WatchedCertificate::keep_most_urgent(&mut certificates);
        }
        Self {
            site: parts.site.clone(),
            public_addresses: parts.public_addresses.clone(),
            certificates,
            rejected: None,
        }
    }
}

/// Returns the certificates of these listeners and the CAs of their upstreams. If there are too
/// many to report, keeps those whose expiry is most urgent.
pub fn watched_certificates(listeners: &[Listen]) -> Vec<WatchedCertificate> {
    let modes = || listeners.iter().filter_map(|listen| listen.http.as_ref());
    let sites = modes().flat_map(|mode| &mode.certificates);
    let upstreams = modes().flat_map(|mode| &mode.upstreams);
    // Thousands of routes may share one file.
    let bundles: BTreeMap<_, _> = upstreams
        .filter_map(|(route, settings)| Some((settings.tls.as_ref()?.ca.as_ref()?, route)))
        .collect();
    let mut all: Vec<_> = sites.flat_map(|files| watch_listener(&files.certificate)).collect();
    all.extend(
        bundles.iter().flat_map(|(ca, route)| watch_bundle(&format!("upstream {route}"), ca)),
    );
    WatchedCertificate::keep_most_urgent(&mut all);
    all
}
