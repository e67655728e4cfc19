//! Checks the certificate files of a process before it restarts. A running process keeps its last
//! good files in memory, so bad files on disk only do harm at a restart. Files that this user may
//! not read are skipped.

use std::fs::File;
use std::io::ErrorKind;
use std::path::Path;

use biplane_config::ClusterText;
use biplane_kernel::ledger::Cluster;
use biplane_net::identity::{OwnCertificate, TlsFiles, Trust, member_server_name, observer_name};
use biplane_runtime::clock::Clock;
use biplane_runtime::config::{NodeSettings, ObserverSettings};

/// Returns the first fault in the files of a controller.
pub(crate) fn of_node(node: &NodeSettings) -> Option<String> {
    let NodeSettings { member, cluster, ca, certificate, key, .. } = node;
    let files = TlsFiles { ca: ca.clone(), certificate: certificate.clone(), key: key.clone() };
    let name = cluster_of(cluster).map(|it| member_server_name(member.as_str(), it.name.as_str()));
    fault(&files, name.as_deref(), true)
}

/// Returns the first fault in the files of a standalone observer.
pub(crate) fn of_observer(settings: &ObserverSettings) -> Option<String> {
    let ObserverSettings { observer, cluster, ca, certificate, key, .. } = settings;
    let files = TlsFiles { ca: ca.clone(), certificate: certificate.clone(), key: key.clone() };
    let name = cluster_of(cluster).map(|it| observer_name(observer.as_str(), it.name.as_str()));
    fault(&files, name.as_deref(), false)
}

/// Returns the error in a `ca.crt`, if any.
pub(crate) fn of_ca(ca: &Path) -> Option<String> {
    Trust::read(ca).err().filter(|_| !is_forbidden(ca)).map(|error| error.to_string())
}

/// Reads a cluster file, if it is valid.
pub(crate) fn cluster_of(file: &Path) -> Option<Cluster> {
    Some(ClusterText::read(file).ok()?.parse().ok()?.cluster)
}

fn is_forbidden(file: &Path) -> bool {
    File::open(file).is_err_and(|error| error.kind() == ErrorKind::PermissionDenied)
}

fn fault(files: &TlsFiles, name: Option<&str>, serves: bool) -> Option<String> {
    if [&files.ca, &files.certificate, &files.key].into_iter().any(|file| is_forbidden(file)) {
        return None;
    }
    let own = match OwnCertificate::read(files).and_then(|own| own.tls().map(|_| own)) {
        Ok(own) => own,
        Err(error) => return Some(error.to_string()),
    };
    if let Some(name) = name.filter(|name| !own.is_for(name)) {
        let file = files.certificate.display();
        return Some(format!("{file} is not a certificate for {name}: copy the right one there"));
    }
    own.check(files, serves, Clock.wall()).err().map(|error| error.to_string())
}
