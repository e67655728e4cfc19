//! Deprecated functions of earlier versions. The crate `biplane` offers them at their former paths.

use std::path::Path;
use std::sync::Arc;

use biplane_model::{MemberId, MemberName, WallTime};
use rustls::ServerConfig;

use crate::identity::{
    IdentityError, OwnCertificate, TlsFiles, certificate_ends, certificates, peer_member,
    peer_observer,
};

#[deprecated(note = "use `OwnCertificate::tls`")]
pub fn api_server_tls(files: &TlsFiles) -> Result<Arc<ServerConfig>, IdentityError> {
    Ok(OwnCertificate::read(files)?.tls()?.api.server)
}

#[deprecated(note = "use `certificate_ends`")]
pub fn good_until(certificate: &Path) -> Result<Option<WallTime>, IdentityError> {
    Ok(certificates(certificate)?.first().and_then(certificate_ends))
}

#[deprecated(note = "use `peer_member`")]
pub fn own_member<'a>(
    certificate: &Path,
    members: impl IntoIterator<Item = (MemberId, &'a MemberName)>,
    cluster: &str,
) -> Result<Option<MemberId>, IdentityError> {
    Ok(peer_member(&certificates(certificate)?, members, cluster))
}

#[deprecated(note = "use `peer_observer`")]
pub fn own_observer(
    certificate: &Path,
    name: &MemberName,
    cluster: &str,
) -> Result<bool, IdentityError> {
    Ok(peer_observer(&certificates(certificate)?, [(MemberId(0), name)], cluster).is_some())
}

biplane_model::errors_as_text!(
    crate::identity::CertificateError,
    crate::identity::CompanyError,
    crate::identity::SiteError,
    crate::identity::TokenError,
    crate::identity::TokenFileError,
    crate::identity::TsigError,
    crate::names::NameFault
);
