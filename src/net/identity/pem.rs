//! Reads certificates and keys from PEM files.

use std::fs::File;
use std::io::Read as _;
use std::path::Path;

use rustls::pki_types::pem::{Error, PemObject};
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

use super::IdentityError;

/// Maximum size of a file with certificates or a key, in bytes.
const FILE_BYTES: u64 = 4 << 20;

pub(super) fn file(path: &Path, why: impl std::fmt::Display) -> IdentityError {
    IdentityError::File { file: path.display().to_string(), why: why.to_string() }
}

pub(super) fn read(path: &Path) -> Result<Vec<u8>, IdentityError> {
    let mut bytes = Vec::new();
    let read = File::open(path).and_then(|from| from.take(FILE_BYTES + 1).read_to_end(&mut bytes));
    if read.map_err(|error| file(path, error))? as u64 > FILE_BYTES {
        return Err(file(path, format!("has more than {FILE_BYTES} bytes")));
    }
    Ok(bytes)
}

/// Removes all byte order marks, each of which would hide the PEM section after it. Concatenated
/// files have one before each part.
pub(super) fn without_marks(pem: &[u8]) -> String {
    String::from_utf8_lossy(pem).replace('\u{feff}', "")
}

fn unreadable(path: &Path, what: &str, error: &Error) -> IdentityError {
    match error {
        Error::NoItemsFound => file(path, format!("holds no {what}")),
        Error::MissingSectionEnd { .. } | Error::IllegalSectionStart { .. } => {
            file(path, format!("ends in the middle of a {what}"))
        }
        error => file(path, error),
    }
}

/// Parses the certificates in `pem`, the content of the file at `path`. Fails if there are none.
pub(super) fn certificates_in(
    path: &Path,
    pem: &[u8],
) -> Result<Vec<CertificateDer<'static>>, IdentityError> {
    let text = without_marks(pem);
    let list = CertificateDer::pem_slice_iter(text.as_bytes()).collect::<Result<Vec<_>, _>>();
    let list = list.and_then(|list| (!list.is_empty()).then_some(list).ok_or(Error::NoItemsFound));
    list.map_err(|error| unreadable(path, "certificate", &error))
}

pub fn certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, IdentityError> {
    certificates_in(path, &read(path)?)
}

pub(crate) fn key(path: &Path) -> Result<PrivateKeyDer<'static>, IdentityError> {
    PrivateKeyDer::from_pem_slice(without_marks(&read(path)?).as_bytes())
        .map_err(|error| unreadable(path, "key", &error))
}
