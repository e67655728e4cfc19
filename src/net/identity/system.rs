//! The certificate authorities that the operating system trusts.
//!
//! In `rustls-native-certs`, `SSL_CERT_FILE` replaces the bundle. The guide says that it adds to
//! it.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::SystemTime;

use rustls::RootCertStore;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;

use super::IdentityError;
use super::pem::{read, without_marks};

/// The locations of the system's bundle: Debian and Alpine, Fedora, openSUSE, and others.
pub const SYSTEM_ROOTS: [&str; 4] = [
    "/etc/ssl/certs/ca-certificates.crt",
    "/etc/pki/tls/certs/ca-bundle.crt",
    "/etc/ssl/ca-bundle.pem",
    "/etc/ssl/cert.pem",
];

/// Identifies one version of a file, by its modification time and size.
type Stamp = (Option<SystemTime>, u64);

/// The last parsed version of the system's bundle and of `SSL_CERT_FILE`. A bundle has over a
/// hundred certificates, and callers ask each second.
static PARSED: Mutex<BTreeMap<PathBuf, (Stamp, Arc<RootCertStore>)>> = Mutex::new(BTreeMap::new());

/// Whether `SSL_CERT_FILE` was unusable at the last call, so that this is logged once.
static UNUSABLE: AtomicBool = AtomicBool::new(false);

/// Returns the authorities of the system's bundle and of the file that `SSL_CERT_FILE` names.
/// `None` if there are none.
///
/// Unlike in OpenSSL, the file does not replace the bundle: one that is set for the health checks
/// of a private service must not stop alarms to a public receiver.
pub(super) fn roots() -> Result<Option<Arc<RootCertStore>>, IdentityError> {
    let named = named_roots();
    if !UNUSABLE.swap(named.is_err(), Ordering::Relaxed)
        && let Err(error) = &named
    {
        tracing::warn!("{error}");
    }
    join(SYSTEM_ROOTS.iter().find_map(|path| bundle(Path::new(path))), named)
}

/// Checks the file that `SSL_CERT_FILE` names, if the variable is set.
///
/// # Errors
/// Fails if the file cannot be read, or holds no certificate.
pub fn check_ssl_cert_file() -> Result<(), IdentityError> {
    named_roots().map(drop)
}

fn named_roots() -> Result<Option<Arc<RootCertStore>>, IdentityError> {
    let path = std::env::var_os("SSL_CERT_FILE").filter(|path| !path.is_empty()).map(PathBuf::from);
    path.map(|path| bundle(&path).ok_or(IdentityError::SystemRoots { path })).transpose()
}

/// Joins both sets of authorities. An unusable `SSL_CERT_FILE` is an error only if the system has
/// no bundle either.
fn join(
    system: Option<Arc<RootCertStore>>,
    named: Result<Option<Arc<RootCertStore>>, IdentityError>,
) -> Result<Option<Arc<RootCertStore>>, IdentityError> {
    let Some(mut roots) = system else { return named };
    if let Ok(Some(named)) = named {
        Arc::make_mut(&mut roots).extend(named.roots.iter().cloned());
    }
    Ok(Some(roots))
}

fn bundle(path: &Path) -> Option<Arc<RootCertStore>> {
    let found = std::fs::metadata(path).ok()?;
    let stamp = (found.modified().ok(), found.len());
    let mut parsed = PARSED.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some((_, roots)) = parsed.get(path).filter(|(known, _)| *known == stamp) {
        return Some(Arc::clone(roots));
    }
    let text = without_marks(&read(path).ok()?);
    let mut roots = RootCertStore::empty();
    // A bundle may hold certificates that this library cannot parse. The others are enough.
    roots.add_parsable_certificates(CertificateDer::pem_slice_iter(text.as_bytes()).flatten());
    let roots = (!roots.is_empty()).then(|| Arc::new(roots))?;
    parsed.insert(path.to_owned(), (stamp, Arc::clone(&roots)));
    drop(parsed);
    Some(roots)
}

#[cfg(test)]
mod tests {
    use super::super::Authority;
    use super::*;

    #[test]
    fn ssl_cert_file_never_takes_away_the_authorities_of_the_system() {
        let dir = tempfile::tempdir().unwrap();
        let [system, private] = ["system", "private"].map(|name| {
            let path = dir.path().join(name);
            std::fs::write(&path, Authority::create(name).unwrap().issued.certificate).unwrap();
            bundle(&path)
        });
        let unusable = || Err(IdentityError::SystemRoots { path: "missing".into() });
        let count = |system, named| join(system, named).unwrap().map(|roots| roots.len());
        assert_eq!(count(system.clone(), Ok(private.clone())), Some(2));
        assert_eq!(count(system, unusable()), Some(1));
        assert_eq!(count(None, Ok(private)), Some(1));
        assert!(join(None, unusable()).is_err());
    }
}
