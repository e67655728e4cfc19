//! Reads the provider's discovery document and keys. Only the fields that a login uses are parsed,
//! so that a flaw in another one does no harm.

use axum::http::{Request, header};
use openidconnect::core::CoreJsonWebKeySet;
use openidconnect::url::Url;
use openidconnect::{AuthUrl, DiscoveryError, IssuerUrl, JsonWebKeySetUrl};
use serde::{Deserialize, Deserializer};
use serde_json::Value;

use super::http::{Http, HttpError};

/// The discovery document, with the provider's keys.
#[derive(Deserialize)]
pub(super) struct Metadata {
    issuer: String,
    pub(super) authorization_endpoint: AuthUrl,
    #[serde(default, deserialize_with = "url_or_none")]
    pub(super) token_endpoint: Option<Url>,
    #[serde(default, deserialize_with = "url_or_none")]
    pub(super) userinfo_endpoint: Option<Url>,
    #[serde(default, deserialize_with = "url_or_none")]
    pub(super) device_authorization_endpoint: Option<Url>,
    token_endpoint_auth_methods_supported: Option<Vec<String>>,
    jwks_uri: JsonWebKeySetUrl,
    #[serde(skip)]
    pub(super) keys: CoreJsonWebKeySet,
}

/// Some providers write an empty text for an endpoint that they lack.
fn url_or_none<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Url>, D::Error> {
    Ok(Value::deserialize(from)?.as_str().and_then(|text| text.parse().ok()))
}

impl Metadata {
    pub(super) async fn fetch(
        issuer: &IssuerUrl,
        http: &Http,
    ) -> Result<Self, DiscoveryError<HttpError>> {
        let url = issuer.join(".well-known/openid-configuration");
        let url = url.map_err(DiscoveryError::UrlParse)?;
        let request = Request::get(url.as_str()).header(header::ACCEPT, "application/json");
        let request = request.body(Vec::new());
        let request = request.map_err(|error| DiscoveryError::Other(error.to_string()))?;
        let response = http.send(request).await.map_err(DiscoveryError::Request)?;
        let status = response.status();
        if !status.is_success() {
            let why = format!("HTTP status code {status} at {url}");
            return Err(DiscoveryError::Response(status, response.into_body(), why));
        }
        let mut json = serde_json::Deserializer::from_slice(response.body());
        let found: Self =
            serde_path_to_error::deserialize(&mut json).map_err(DiscoveryError::Parse)?;
        if found.issuer != **issuer {
            return Err(DiscoveryError::Validation(format!(
                "unexpected issuer URI `{}` (expected `{}`)",
                found.issuer, **issuer
            )));
        }
        let keys = CoreJsonWebKeySet::fetch_async(&found.jwks_uri, http).await?;
        Ok(Self { keys, ..found })
    }

    /// Returns the way in which the token endpoint takes the client's secret.
    pub(super) fn secret_place(&self) -> SecretPlace {
        match &self.token_endpoint_auth_methods_supported {
            Some(all) if !all.iter().any(|it| it == "client_secret_basic") => SecretPlace::Form,
            _ => SecretPlace::Header,
        }
    }
}

/// The part of a request that carries the client's secret (RFC 6749, 2.3.1). Strict providers refuse
/// a request that has it in both.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SecretPlace {
    Header,
    Form,
}
