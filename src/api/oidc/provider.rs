//! The requests to the identity provider: discovery, the code flow with PKCE, and the device flow
//! (RFC 8628).

use std::error::Error;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Instant;

use axum::http::{Request, header};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use biplane_model::legible;
use openidconnect::core::{CoreAuthenticationFlow, CoreClient, CoreJsonWebKeySet};
use openidconnect::url::{Url, form_urlencoded};
use openidconnect::{
    ClaimsVerificationError, ClientId, CsrfToken, DiscoveryError, HttpResponse, Nonce,
    PkceCodeChallenge, PkceCodeVerifier, RedirectUrl, Scope, SignatureVerificationError,
};
use serde::Deserialize;
use serde::de::DeserializeOwned;

use super::account::Account;
use super::discovery::{Metadata, SecretPlace};
use super::http::{Http, HttpError};
use super::{CurrentOutbound, DeviceLogin, OidcSettings, claims, id_token};
use crate::limits::{PROVIDER_METADATA_LASTS, PROVIDER_TEXT_CHARS};

/// Begins a device code that has the form `PREFIX VERIFIER.CODE`. The client carries the PKCE
/// verifier in this way, because any controller may get its next poll.
const WITH_VERIFIER: &str = "bpv_";

/// The reason why the provider has not authenticated a person.
#[derive(Debug)]
pub(super) enum ProviderError {
    /// The provider refused this login, or its ID token is not valid.
    Refused(String),
    /// The provider cannot be reached, or does not work with these settings.
    Unusable(String),
}

impl From<HttpError> for ProviderError {
    fn from(error: HttpError) -> Self {
        Self::Unusable(error.to_string())
    }
}

/// The values that tie the end of a code flow to its beginning.
pub(super) struct CodeFlow {
    pub(super) redirect: RedirectUrl,
    pub(super) state: CsrfToken,
    pub(super) nonce: Nonce,
    pub(super) verifier: PkceCodeVerifier,
}

/// The result of one poll in the device flow.
pub(super) enum Polled {
    Waiting,
    SlowDown,
    Done(Account),
}

#[derive(Deserialize)]
struct Tokens {
    id_token: String,
    access_token: Option<String>,
}

/// An error response (RFC 6749, 5.2).
#[derive(Deserialize)]
struct Denial {
    error: String,
    error_description: Option<String>,
}

impl From<Denial> for ProviderError {
    fn from(Denial { error, error_description }: Denial) -> Self {
        let is_about_login = ["invalid_grant", "access_denied", "expired_token"].contains(&&*error);
        let more = error_description.map(|text| format!(" ({text})")).unwrap_or_default();
        let explanation = quoted(&format!("{error}{more}"));
        if is_about_login {
            return Self::Refused(format!(
                "the identity provider refused the login: {explanation}"
            ));
        }
        Self::Unusable(format!("the identity provider refused the client in [oidc]: {explanation}"))
    }
}

pub(super) struct Provider {
    settings: Arc<OidcSettings>,
    http: Http,
    /// The last discovery, and its time.
    cache: Mutex<Option<(Instant, Arc<Metadata>)>>,
}

impl Provider {
    pub(super) fn new(settings: Arc<OidcSettings>, outbound: CurrentOutbound) -> Self {
        Self { http: Http::new(Arc::clone(&settings), outbound), settings, cache: Mutex::default() }
    }

    async fn metadata(&self) -> Result<Arc<Metadata>, ProviderError> {
        let cached = self.cache.lock().unwrap_or_else(PoisonError::into_inner).clone();
        match cached.filter(|(at, _)| at.elapsed() < PROVIDER_METADATA_LASTS) {
            Some((_, metadata)) => Ok(metadata),
            None => self.discover().await,
        }
    }

    async fn discover(&self) -> Result<Arc<Metadata>, ProviderError> {
        let found = Metadata::fetch(&self.settings.issuer.0, &self.http).await;
        let metadata = Arc::new(found.map_err(|error| match error {
            DiscoveryError::Request(error) => error.into(),
            error => ProviderError::Unusable(format!(
                "discovery at `issuer` in [oidc] failed: {}",
                with_cause(&error)
            )),
        })?);
        *self.cache.lock().unwrap_or_else(PoisonError::into_inner) =
            Some((Instant::now(), Arc::clone(&metadata)));
        Ok(metadata)
    }

    /// Returns the URL at which a browser logs in.
    pub(super) async fn begin_code_flow(&self, flow: CodeFlow) -> Result<Url, ProviderError> {
        let CodeFlow { redirect, state, nonce, verifier } = flow;
        let metadata = self.metadata().await?;
        let id = ClientId::new(self.settings.client_id.clone());
        let client =
            CoreClient::new(id, self.settings.issuer.0.clone(), CoreJsonWebKeySet::default())
                .set_auth_uri(metadata.authorization_endpoint.clone())
                .set_redirect_uri(redirect);
        let (url, ..) = client
            .authorize_url(CoreAuthenticationFlow::AuthorizationCode, || state, || nonce)
            .add_scopes(self.settings.scopes.iter().cloned().map(Scope::new))
            .set_pkce_challenge(PkceCodeChallenge::from_code_verifier_sha256(&verifier))
            .url();
        // The console navigates to this URL, so it must not be a script.
        if ["https", "http"].contains(&url.scheme()) {
            return Ok(url);
        }
        Err(ProviderError::Unusable("the provider's login page has no HTTP URL".to_owned()))
    }

    pub(super) async fn finish_code_flow(
        &self,
        flow: &CodeFlow,
        code: &str,
    ) -> Result<Account, ProviderError> {
        let form = [
            ("grant_type", "authorization_code"),
            ("code", code),
            ("redirect_uri", flow.redirect.as_str()),
            ("code_verifier", flow.verifier.secret().as_str()),
        ];
        let metadata = self.metadata().await?;
        let tokens = self.tokens(&metadata, &form).await??;
        self.account(&metadata, tokens, Some(&flow.nonce)).await
    }

    pub(super) async fn begin_device_flow(&self) -> Result<DeviceLogin, ProviderError> {
        let metadata = self.metadata().await?;
        let endpoint = metadata.device_authorization_endpoint.as_ref();
        let none = "the identity provider does not offer the device flow";
        let endpoint = endpoint.ok_or_else(|| ProviderError::Unusable(none.to_owned()))?;
        let scopes =
            self.settings.scopes.iter().fold("openid".to_owned(), |all, it| all + " " + it);
        // Dex reads the secret only from the form. It accepts a request without it, and fails later.
        // A provider that wants the header refuses the form at once.
        let in_form = self.request_device_code(endpoint, &scopes, SecretPlace::Form).await;
        let has_other_place =
            self.settings.client_secret.is_some() && metadata.secret_place() == SecretPlace::Header;
        match in_form? {
            Err(_) if has_other_place => {
                self.request_device_code(endpoint, &scopes, SecretPlace::Header).await?
            }
            begun => begun,
        }
    }

    /// Adds PKCE only if the provider refuses the request without it, as Keycloak may: RFC 8628 has
    /// none. The outer error means that there was no response.
    async fn request_device_code(
        &self,
        endpoint: &Url,
        scopes: &str,
        place: SecretPlace,
    ) -> Result<Result<DeviceLogin, ProviderError>, ProviderError> {
        match answer(&self.post(endpoint, &[("scope", scopes)], place).await?) {
            Ok(Err(denial)) if denial.error == "invalid_request" => {}
            other => return Ok(other.and_then(|begun| Ok(begun?))),
        }
        let mut entropy = [0; 32];
        getrandom::fill(&mut entropy).map_err(unusable)?;
        let verifier = PkceCodeVerifier::new(hex::encode(entropy));
        let challenge = PkceCodeChallenge::from_code_verifier_sha256(&verifier);
        let form = [
            ("scope", scopes),
            ("code_challenge", challenge.as_str()),
            ("code_challenge_method", challenge.method().as_str()),
        ];
        let begun = answer::<DeviceLogin>(&self.post(endpoint, &form, place).await?);
        Ok(begun.and_then(|begun| {
            let begun = begun?;
            let device_code = format!("{WITH_VERIFIER}{}.{}", verifier.secret(), begun.device_code);
            Ok(DeviceLogin { device_code, ..begun })
        }))
    }

    pub(super) async fn poll_device_flow(&self, code: &str) -> Result<Polled, ProviderError> {
        let grant = "urn:ietf:params:oauth:grant-type:device_code";
        let mut form = vec![("grant_type", grant)];
        match code.strip_prefix(WITH_VERIFIER).and_then(|rest| rest.split_once('.')) {
            Some((verifier, code)) => {
                form.extend([("device_code", code), ("code_verifier", verifier)]);
            }
            None => form.push(("device_code", code)),
        }
        let metadata = self.metadata().await?;
        match self.tokens(&metadata, &form).await? {
            Ok(tokens) => self.account(&metadata, tokens, None).await.map(Polled::Done),
            Err(denial) if denial.error == "authorization_pending" => Ok(Polled::Waiting),
            Err(denial) if denial.error == "slow_down" => Ok(Polled::SlowDown),
            Err(denial) => Err(denial.into()),
        }
    }

    async fn tokens(
        &self,
        metadata: &Metadata,
        form: &[(&str, &str)],
    ) -> Result<Result<Tokens, Denial>, ProviderError> {
        let endpoint = metadata.token_endpoint.as_ref();
        let endpoint =
            endpoint.ok_or_else(|| unusable("the identity provider has no token endpoint"))?;
        answer(&self.post(endpoint, form, metadata.secret_place()).await?)
    }

    /// Posts a form with the client's credentials.
    async fn post(
        &self,
        url: &Url,
        form: &[(&str, &str)],
        place: SecretPlace,
    ) -> Result<HttpResponse, ProviderError> {
        let settings = Arc::clone(&self.settings);
        let secret = tokio::task::spawn_blocking(move || settings.secret()).await;
        let secret = secret.map_err(unusable)?.map_err(unusable)?;
        let id = self.settings.client_id.as_str();
        let mut request = Request::post(url.as_str())
            .header(header::ACCEPT, "application/json")
            .header(header::CONTENT_TYPE, "application/x-www-form-urlencoded");
        let mut form = [form, &[("client_id", id)]].concat();
        match &secret {
            Some(secret) if place == SecretPlace::Header => {
                let [id, secret]: [String; 2] =
                    [id, secret].map(|it| form_urlencoded::byte_serialize(it.as_bytes()).collect());
                let login = STANDARD.encode(format!("{id}:{secret}"));
                request = request.header(header::AUTHORIZATION, format!("Basic {login}"));
            }
            Some(secret) => form.push(("client_secret", secret)),
            None => {}
        }
        let body = form_urlencoded::Serializer::new(String::new()).extend_pairs(form).finish();
        Ok(self.http.send(request.body(body.into()).map_err(unusable)?).await?)
    }

    /// Verifies the ID token, and adds the claims that some providers give only as user info.
    async fn account(
        &self,
        metadata: &Metadata,
        tokens: Tokens,
        nonce: Option<&Nonce>,
    ) -> Result<Account, ProviderError> {
        let verify =
            |it: &Metadata| id_token::verify(&self.settings, &it.keys, &tokens.id_token, nonce);
        let verified = match verify(metadata) {
            // The provider may have rotated its keys since the last discovery.
            Err(ClaimsVerificationError::SignatureVerification(
                SignatureVerificationError::NoMatchingKey,
            )) => verify(&*self.discover().await?),
            other => other,
        };
        let mut account = verified.map_err(|error| {
            ProviderError::Refused(format!("the ID token is not valid: {}", with_cause(&error)))
        })?;
        if account.is_incomplete(&self.settings)
            && let Some((url, token)) =
                metadata.userinfo_endpoint.as_ref().zip(tokens.access_token.as_ref())
        {
            match self.user_info(url, token).await {
                Ok(more) => account.complete(more),
                Err(ProviderError::Refused(why) | ProviderError::Unusable(why)) => {
                    tracing::warn!(
                        "the ID token lacks claims, and user info is not available: {why}"
                    );
                }
            }
        }
        Ok(account)
    }

    async fn user_info(&self, url: &Url, token: &str) -> Result<Account, ProviderError> {
        let request = Request::get(url.as_str())
            .header(header::ACCEPT, "application/json")
            .header(header::AUTHORIZATION, format!("Bearer {token}"));
        let response = self.http.send(request.body(Vec::new()).map_err(unusable)?).await?;
        Ok(claims::account(json(&response)?, &self.settings.claim))
    }
}

/// Parses the response to a form.
fn answer<T: DeserializeOwned>(
    response: &HttpResponse,
) -> Result<Result<T, Denial>, ProviderError> {
    match serde_json::from_slice(response.body()) {
        Ok(denial) if !response.status().is_server_error() => Ok(Err(denial)),
        _ => json(response).map(Ok),
    }
}

/// Parses a successful response. An error quotes no value, because that may be a token.
fn json<T: DeserializeOwned>(response: &HttpResponse) -> Result<T, ProviderError> {
    let status = response.status();
    if !status.is_success() {
        return Err(unusable(format!("the identity provider answered {status}")));
    }
    serde_json::from_slice(response.body()).map_err(|error| {
        let why = Some(error.to_string()).filter(|why| why.starts_with("missing field"));
        let why = why.unwrap_or_else(|| "it is not the expected JSON".to_owned());
        unusable(format!("the identity provider's answer cannot be used: {why}"))
    })
}

fn unusable(why: impl ToString) -> ProviderError {
    ProviderError::Unusable(why.to_string())
}

fn with_cause(error: &dyn Error) -> String {
    quoted(&error.source().map_or_else(|| error.to_string(), |cause| format!("{error}: {cause}")))
}

/// Makes a text that the provider controls fit for a log or a terminal.
fn quoted(text: &str) -> String {
    legible::shortened(&legible::one_line(text), PROVIDER_TEXT_CHARS)
}
