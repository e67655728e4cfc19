//! Verifies the provider's ID tokens.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use openidconnect::core::{
    CoreIdToken, CoreIdTokenVerifier, CoreJsonWebKeySet, CoreJwsSigningAlgorithm,
};
use openidconnect::{
    ClaimsVerificationError, ClientId, JsonWebKey as _, Nonce, NonceVerifier as _,
    SignatureVerificationError,
};
use serde_json::{Map, Value};

use super::OidcSettings;
use super::account::Account;

/// The claims by which a token is valid.
const CHECKED: [&str; 7] = ["aud", "azp", "exp", "iat", "iss", "nonce", "sub"];

const ALGORITHMS: [CoreJwsSigningAlgorithm; 2] =
    [CoreJwsSigningAlgorithm::RsaSsaPkcs1V15Sha256, CoreJwsSigningAlgorithm::EcdsaP256Sha256];

/// Checks the signature, the issuer, the audience and the expiry. The device flow has no `nonce`.
pub(super) fn verify(
    settings: &OidcSettings,
    keys: &CoreJsonWebKeySet,
    text: &str,
    nonce: Option<&Nonce>,
) -> Result<Account, ClaimsVerificationError> {
    let [header, payload, signature] = text.split('.').collect::<Vec<_>>()[..] else {
        return Err(malformed("it does not have three parts"));
    };
    let decoded = |part| URL_SAFE_NO_PAD.decode(part).map_err(malformed);
    let all: Map<String, Value> = serde_json::from_slice(&decoded(payload)?).map_err(malformed)?;
    // The library refuses a token if any standard claim has an unusual form, such as `amr` as a
    // text. So it gets a copy with only the checked claims, and the signature is verified apart.
    let checked = all.clone().into_iter().filter(|(name, _)| CHECKED.contains(&name.as_str()));
    let checked = URL_SAFE_NO_PAD.encode(Value::Object(checked.collect()).to_string());
    let token: CoreIdToken =
        format!("{header}.{checked}.{signature}").parse().map_err(malformed)?;
    let client = ClientId::new(settings.client_id.clone());
    let verifier = CoreIdTokenVerifier::new_public_client(
        client.clone(),
        settings.issuer.0.clone(),
        keys.clone(),
    )
    .set_other_audience_verifier_fn(|_| true);
    let signed = format!("{header}.{payload}");
    verify_signature(&token, &verifier, signed.as_bytes(), &decoded(signature)?)
        .map_err(ClaimsVerificationError::SignatureVerification)?;
    let same_nonce = |found: Option<&Nonce>| nonce.map_or(Ok(()), |nonce| nonce.verify(found));
    let claims = token.claims(&verifier.insecure_disable_signature_check(), same_nonce)?;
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
    Ok(super::claims::account(all, &settings.claim))
}

/// Verifies the signature of `signed` with the algorithm and the key that the token's header names.
fn verify_signature(
    token: &CoreIdToken,
    verifier: &CoreIdTokenVerifier<'_>,
    signed: &[u8],
    signature: &[u8],
) -> Result<(), SignatureVerificationError> {
    let algorithm = token.signing_alg()?;
    if !ALGORITHMS.contains(algorithm) {
        let name = serde_json::to_string(algorithm).unwrap_or_default();
        let why = format!("{name} is neither RS256 nor ES256");
        return Err(SignatureVerificationError::DisallowedAlg(why));
    }
    token.signing_key(verifier)?.verify_signature(algorithm, signed, signature)
}

fn malformed(why: impl std::fmt::Display) -> ClaimsVerificationError {
    ClaimsVerificationError::Other(format!("Malformed: {why}"))
}
