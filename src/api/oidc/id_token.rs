//! Verifies the provider's ID tokens.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use openidconnect::core::{
    CoreIdToken, CoreIdTokenVerifier, CoreJsonWebKeySet, CoreJwsSigningAlgorithm,
};
use openidconnect::{ClaimsVerificationError, ClientId, Nonce, NonceVerifier as _};

use super::OidcSettings;
use super::account::Account;

const ALGORITHMS: [CoreJwsSigningAlgorithm; 2] =
    [CoreJwsSigningAlgorithm::RsaSsaPkcs1V15Sha256, CoreJwsSigningAlgorithm::EcdsaP256Sha256];

/// Checks the signature, the issuer, the audience and the expiry. The device flow has no `nonce`.
pub(super) fn verify(
    settings: &OidcSettings,
    keys: &CoreJsonWebKeySet,
    text: &str,
    nonce: Option<&Nonce>,
) -> Result<Account, ClaimsVerificationError> {
    let malformed = |why: String| ClaimsVerificationError::Other(format!("Malformed: {why}"));
    let token: CoreIdToken = text.parse().map_err(|error| malformed(format!("{error}")))?;
    let client = ClientId::new(settings.client_id.clone());
    let verifier = CoreIdTokenVerifier::new_public_client(
        client.clone(),
        settings.issuer.0.clone(),
        keys.clone(),
    )
    .set_allowed_algs(ALGORITHMS)
    .set_other_audience_verifier_fn(|_| true);
    let same_nonce = |found: Option<&Nonce>| nonce.map_or(Ok(()), |nonce| nonce.verify(found));
    let claims = token.claims(&verifier, same_nonce)?;
    // The library leaves `azp` to its caller.
    let is_ours =
        claims.authorized_party().map_or_else(|| claims.audiences().len() == 1, |it| *it == client);
    if !is_ours {
        let why = "`azp` does not name this client".to_owned();
        return Err(ClaimsVerificationError::InvalidAudience(why));
    }
    if claims.subject().is_empty() {
        return Err(ClaimsVerificationError::InvalidSubject("it is empty".to_owned()));
    }
    // The claim with the roles can have any name, so read the verified payload without a schema.
    let payload = text.split('.').nth(1).and_then(|part| URL_SAFE_NO_PAD.decode(part).ok());
    let all = serde_json::from_slice(&payload.unwrap_or_default());
    all.map(Account).map_err(|error| malformed(error.to_string()))
}
