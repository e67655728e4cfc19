//! AWS credentials and Signature Version 4.
//!
//! Credentials come only from places that the settings or the environment name. The driver never
//! queries an instance metadata service.

mod cache;
mod issue;
mod profile;
mod source;

use std::time::SystemTime;

use aws_sigv4::http_request::{SignableBody, SignableRequest, SigningError, SigningSettings, sign};
use aws_sigv4::sign::v4::SigningParams;

pub(super) use cache::CredentialCache;
pub(super) use issue::IssuerClient;
pub use source::{CredentialSettings, parse_api_url, parse_container_url};

/// An access key. It has no `Debug`, so it cannot reach a log.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Credentials {
    id: String,
    secret: String,
    token: Option<String>,
}

/// The parts of a request that the signature covers.
pub(super) struct Unsigned<'a> {
    pub(super) method: &'a str,
    pub(super) host: &'a str,
    /// The path and the query.
    pub(super) target: &'a str,
    pub(super) body: &'a str,
}

impl Credentials {
    /// Returns the headers that authorize a request to Route 53.
    #[allow(
        clippy::unwrap_in_result,
        reason = "only a parameter that is not set fails the builder"
    )]
    pub(super) fn sign(
        &self,
        request: &Unsigned<'_>,
        region: &str,
    ) -> Result<Vec<(&'static str, String)>, SigningError> {
        let Self { id, secret, token } = self.clone();
        let identity =
            aws_credential_types::Credentials::new(id, secret, token, None, "biplane").into();
        let params = SigningParams::builder()
            .identity(&identity)
            .region(region)
            .name("route53")
            .time(SystemTime::now())
            .settings(SigningSettings::default())
            .build()
            .expect("every parameter is set");
        let host = std::iter::once(("host", request.host));
        let body = SignableBody::Bytes(request.body.as_bytes());
        let signable = SignableRequest::new(request.method, request.target, host, body)?;
        let (headers, _) = sign(signable, &params.into())?.into_parts().0.into_parts();
        Ok(headers.iter().map(|header| (header.name(), header.value().to_owned())).collect())
    }
}
