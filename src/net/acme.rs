//! Gets certificates from an ACME authority (RFC 8555), with the HTTP-01 challenge.

mod rehearsal;

use std::ops::Range;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, SystemTime};

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use biplane_model::{Url, WallTime};
use bytes::Bytes;
use futures_util::future::BoxFuture;
use http_body_util::BodyExt as _;
use hyper::StatusCode;
use hyper::header::{CONTENT_TYPE, HeaderMap, RETRY_AFTER};
use instant_acme::{
    Account, AuthorizationStatus, BodyWrapper, BytesResponse, CertificateIdentifier, ChallengeType,
    Error, HttpClient, Identifier, Key, NewOrder, Order, OrderStatus, RetryPolicy,
};
use rcgen::{KeyPair, PKCS_ECDSA_P256_SHA256};
use rustls::ClientConfig;
use rustls::pki_types::{CertificateDer, PrivatePkcs8KeyDer};
use sha2::{Digest as _, Sha256};
use tokio::time::{Instant, timeout};

use crate::headers::RequestHeaders;
use crate::identity::{IdentityError, key};
use crate::outbound::{Outbound, Request, ResponseLimits};
pub use rehearsal::{RehearsalError, rehearse};

const CONNECT: Duration = Duration::from_secs(10);
const ORDER: Duration = Duration::from_secs(180);
const POLLING: RetryPolicy = RetryPolicy::new().backoff(1.3).timeout(Duration::from_secs(80));
/// Maximum size of a response of the authority, in bytes.
const RESPONSE_BYTES: usize = 1 << 20;

/// The key of an account. Gateways with the same key can answer each other's challenges.
#[derive(Clone, PartialEq, Eq)]
pub struct AccountKey {
    pkcs8: Vec<u8>,
    thumbprint: String,
}

impl std::fmt::Debug for AccountKey {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("AccountKey").field("thumbprint", &self.thumbprint).finish_non_exhaustive()
    }
}

/// The reason why the key of an account cannot be used.
#[derive(Debug, thiserror::Error)]
#[error(
    "{0}. `acme` needs this key, and the same one on every gateway: copy it from another, or create the first with `openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out acme.key`"
)]
pub struct AccountKeyError(String);

impl AccountKey {
    /// Returns a new key in PEM.
    ///
    /// # Errors
    /// Fails if the system has no random numbers.
    pub fn generate() -> Result<String, IdentityError> {
        let pair = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256);
        Ok(pair.map_err(|error| IdentityError::Issue(error.to_string()))?.serialize_pem())
    }

    /// # Errors
    /// Fails unless the file has a P-256 key in PKCS #8.
    pub fn read(path: &Path) -> Result<Self, AccountKeyError> {
        let pkcs8 = key(path)
            .map_err(|error| AccountKeyError(error.without_advice()))?
            .secret_der()
            .to_vec();
        let pair = KeyPair::from_pkcs8_der_and_sign_algo(
            &pkcs8.as_slice().into(),
            &PKCS_ECDSA_P256_SHA256,
        )
        .map_err(|_| {
            AccountKeyError(format!("{} is not a P-256 key in PKCS #8", path.display()))
        })?;
        // `instant_acme` reveals the thumbprint (RFC 7638) only after a request to the authority.
        let (x, y) = pair.public_key_raw()[1..].split_at(32);
        let [x, y] = [x, y].map(|it| URL_SAFE_NO_PAD.encode(it));
        let jwk = format!(r#"{{"crv":"P-256","kty":"EC","x":"{x}","y":"{y}"}}"#);
        Ok(Self { pkcs8, thumbprint: URL_SAFE_NO_PAD.encode(Sha256::digest(jwk)) })
    }

    /// Returns the response to a challenge.
    pub fn authorization(&self, token: &str) -> String {
        format!("{token}.{}", self.thumbprint)
    }
}

/// The reason why an authority has given no certificate.
#[derive(Debug)]
pub struct OrderError {
    /// The authority's own reason, if it gives one.
    pub why: String,
    /// Whether it has tried the challenge in vain, which it allows only a few times an hour.
    pub has_failed_challenge: bool,
}

/// When an authority wants a certificate to be renewed (ARI, RFC 9773).
#[derive(Debug)]
pub struct RenewalAdvice {
    pub window: Range<WallTime>,
    pub ask_again_after: Duration,
}

/// The way to an authority.
#[derive(Clone, Debug)]
pub struct AcmeClient {
    directory: String,
    outbound: Outbound,
    tls: Option<Arc<ClientConfig>>,
    /// The last `Retry-After` of a refusal. `instant_acme` keeps only the body of one.
    demanded_pause: Arc<Mutex<Option<Duration>>>,
}

/// A challenge that the authority has tried.
#[derive(Debug, thiserror::Error)]
#[error(
    "the authority says: {0}; the name must lead to port 80 of the gateways, and all need the same acme.key"
)]
struct ChallengeFailed(String);

impl AcmeClient {
    pub fn new(directory: String, outbound: Outbound, tls: Option<Arc<ClientConfig>>) -> Self {
        Self { directory, outbound, tls, demanded_pause: Arc::default() }
    }

    /// Returns the time for which the authority wants no further request, if it has refused one.
    pub fn demanded_pause(&self) -> Option<Duration> {
        *self.demanded_pause.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns a new key and its certificate chain, in PEM. This agrees to the authority's terms.
    /// An order that `replaces` a certificate is exempt from its limits.
    ///
    /// # Errors
    /// Fails if the authority cannot be reached, or refuses.
    pub async fn order(
        &self,
        account: &AccountKey,
        name: &str,
        replaces: Option<&CertificateDer<'_>>,
    ) -> Result<String, OrderError> {
        let ordered = timeout(ORDER, self.try_order(account, name, replaces)).await;
        ordered.unwrap_or(Err(Error::Timeout(None))).map_err(|error| OrderError {
            has_failed_challenge: matches!(&error, Error::Other(cause) if cause.is::<ChallengeFailed>()),
            why: match &error {
                Error::Api(problem) if let Some(detail) = &problem.detail => {
                    format!("the authority says: {detail}")
                }
                Error::Json(_) => format!("{} does not answer as an ACME directory", self.directory),
                other => other.to_string(),
            },
        })
    }

    /// Asks when to renew a certificate. Returns `None` if the authority does not say.
    pub async fn renewal_advice(
        &self,
        account: &AccountKey,
        certificate: &CertificateDer<'_>,
    ) -> Option<RenewalAdvice> {
        let id = CertificateIdentifier::try_from(certificate).ok()?;
        let asked = timeout(ORDER, async { self.open(account).await?.renewal_info(&id).await });
        let (info, ask_again_after) = asked.await.ok()?.ok()?;
        let [start, end] = [info.suggested_window.start, info.suggested_window.end].map(|it| {
            WallTime(u64::try_from(it.unix_timestamp()).unwrap_or_default().saturating_mul(1000))
        });
        (start < end).then_some(RenewalAdvice { window: start..end, ask_again_after })
    }

    async fn open(&self, account: &AccountKey) -> Result<Account, Error> {
        let pkcs8 = PrivatePkcs8KeyDer::from(account.pkcs8.clone());
        let key = (Key::from_pkcs8_der(pkcs8.clone_key())?, pkcs8.into());
        let builder = Account::builder_with_http(Box::new(self.clone()));
        Ok(builder.create_from_key(key, self.directory.clone()).await?.0)
    }

    async fn new_order(
        &self,
        account: &Account,
        name: &str,
        replaces: Option<&CertificateDer<'_>>,
    ) -> Result<Order, Error> {
        let names = [Identifier::Dns(name.to_owned())];
        if let Some(id) = replaces.and_then(|it| CertificateIdentifier::try_from(it).ok()) {
            match account.new_order(&NewOrder::new(&names).replaces(id)).await {
                // The authority lacks ARI, or an earlier order has claimed that certificate.
                Err(Error::Unsupported(_) | Error::Api(_)) if self.demanded_pause().is_none() => {}
                placed => return placed,
            }
        }
        account.new_order(&NewOrder::new(&names)).await
    }

    async fn try_order(
        &self,
        account: &AccountKey,
        name: &str,
        replaces: Option<&CertificateDer<'_>>,
    ) -> Result<String, Error> {
        let mut order = self.new_order(&self.open(account).await?, name, replaces).await?;

        let mut authorizations = order.authorizations();
        while let Some(mut authorization) = authorizations.next().await.transpose()? {
            if authorization.status == AuthorizationStatus::Pending {
                let challenge = authorization.challenge(ChallengeType::Http01);
                challenge.ok_or(Error::Unsupported("the HTTP-01 challenge"))?.set_ready().await?;
            }
        }
        let status = order.poll_ready(&POLLING).await;
        if !matches!(status, Ok(OrderStatus::Ready)) {
            let otherwise =
                status.err().unwrap_or_else(|| other("the authority has refused the order"));
            return Err(failed_challenge(&mut order).await.unwrap_or(otherwise));
        }
        let key = order.finalize().await?;
        Ok(key + &order.poll_certificate(&POLLING).await?)
    }

    async fn send(
        self,
        request: hyper::Request<BodyWrapper<Bytes>>,
    ) -> Result<BytesResponse, Error> {
        let (head, body) = request.into_parts();
        let url = Url::parse(&head.uri.to_string())
            .map_err(|_| other("the authority has sent an invalid URL"))?;
        let mut headers = RequestHeaders::default();
        if let Some(kind) = head.headers.get(CONTENT_TYPE).and_then(|it| it.to_str().ok()) {
            headers.put(CONTENT_TYPE.as_str(), kind).map_err(other)?;
        }
        let request = Request {
            method: head.method,
            url: &url,
            target: &url.path,
            user_agent: "biplane-gateway",
            headers,
            body: body.collect().await.map_err(other)?.to_bytes(),
            tls: self.tls,
            connect_by: Instant::now() + CONNECT,
            limits: ResponseLimits::body(RESPONSE_BYTES),
        };
        let response = self
            .outbound
            .send(request)
            .await
            .map_err(|error| other(format!("{}: {error}", url.origin())))?;
        let response = response.whole().map_err(other)?;
        if matches!(
            response.status(),
            StatusCode::TOO_MANY_REQUESTS | StatusCode::SERVICE_UNAVAILABLE
        ) {
            *self.demanded_pause.lock().unwrap_or_else(PoisonError::into_inner) =
                retry_after(&response.head.headers);
        }
        Ok(BytesResponse { parts: response.head, body: Box::new(Bytes::from(response.body)) })
    }
}

impl HttpClient for AcmeClient {
    fn request(
        &self,
        request: hyper::Request<BodyWrapper<Bytes>>,
    ) -> BoxFuture<'static, Result<BytesResponse, Error>> {
        Box::pin(self.clone().send(request))
    }
}

/// Returns why an order is invalid, which only its challenge says.
async fn failed_challenge(order: &mut Order) -> Option<Error> {
    let mut authorizations = order.authorizations();
    let mut authorization = authorizations.next().await?.ok()?;
    let challenges = &authorization.refresh().await.ok()?.challenges;
    let detail = challenges.iter().find_map(|it| it.error.as_ref()?.detail.as_ref())?;
    Some(Error::Other(ChallengeFailed(detail.clone()).into()))
}

/// Reads `Retry-After`, which has seconds or a date.
fn retry_after(headers: &HeaderMap) -> Option<Duration> {
    let text = headers.get(RETRY_AFTER)?.to_str().ok()?;
    if let Ok(seconds) = text.parse() {
        return Some(Duration::from_secs(seconds));
    }
    httpdate::parse_http_date(text).ok()?.duration_since(SystemTime::now()).ok()
}

fn other(error: impl ToString) -> Error {
    Error::Other(error.to_string().into())
}

/// Returns whether `instant_acme` can send a request there. It panics otherwise.
pub fn is_uri(text: &str) -> bool {
    text.parse::<hyper::Uri>().is_ok()
}
