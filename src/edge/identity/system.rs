//! The certificate authorities that the operating system trusts.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::SystemTime;

use rustls::RootCertStore;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;

use super::IdentityError;
use super::pem::{read, without_marks};

/// The locations of the system's bundle: Debian and Alpine, Fedora, openSUSE, and others.
pub(crate) const SYSTEM_ROOTS: [&str; 4] = [
    "/etc/ssl/certs/ca-certificates.crt",
    "/etc/pki/tls/certs/ca-bundle.crt",
    "/etc/ssl/ca-bundle.pem",
    "/etc/ssl/cert.pem",
];

/// Identifies one version of a file.
#[derive(PartialEq)]
struct Stamp {
    path: PathBuf,
    modified: Option<SystemTime>,
    bytes: u64,
}

/// The bundle that was parsed last. It has over a hundred certificates, and callers ask each
/// second.
static PARSED: Mutex<Option<(Stamp, Arc<RootCertStore>)>> = Mutex::new(None);

/// Returns the authorities in the file that `SSL_CERT_FILE` names, as OpenSSL does, or else in the
/// system's bundle. `None` if the system has none.
pub(super) fn roots() -> Result<Option<Arc<RootCertStore>>, IdentityError> {
    match std::env::var_os("SSL_CERT_FILE").filter(|path| !path.is_empty()) {
        Some(path) => {
            let path = PathBuf::from(path);
            bundle(&path).map(Some).ok_or(IdentityError::SystemRoots { path })
        }
        None => Ok(SYSTEM_ROOTS.iter().find_map(|path| bundle(Path::new(path)))),
    }
}

fn bundle(path: &Path) -> Option<Arc<RootCertStore>> {
    let found = std::fs::metadata(path).ok()?;
    let stamp =
        Stamp { path: path.to_owned(), modified: found.modified().ok(), bytes: found.len() };
    let mut parsed = PARSED.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some((_, roots)) = parsed.as_ref().filter(|(known, _)| *known == stamp) {
        return Some(Arc::clone(roots));
    }
    let text = without_marks(&read(path).ok()?);
    let mut roots = RootCertStore::empty();
    // A bundle may hold certificates that this library cannot parse. The others are enough.
    roots.add_parsable_certificates(CertificateDer::pem_slice_iter(text.as_bytes()).flatten());
    (!roots.is_empty()).then(|| Arc::clone(&parsed.insert((stamp, Arc::new(roots))).1))
}
