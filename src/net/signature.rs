//! The signature of the webhooks that Biplane calls for alarms and for drivers.

use hmac::{Hmac, KeyInit as _, Mac as _};
use sha2::Sha256;

/// Returns `t=SECONDS,v1=HEX`, with HMAC-SHA-256 over `SECONDS.BODY`. Neither part can be altered,
/// so a receiver can recognise an old message.
pub fn signature(secret: &[u8], seconds: u64, body: &[u8]) -> String {
    let sum = hmac(secret, &[format!("{seconds}.").as_bytes(), body].concat());
    format!("t={seconds},v1={}", hex::encode(sum))
}

/// Returns the HMAC-SHA-256 of a message.
pub fn hmac(key: &[u8], message: &[u8]) -> [u8; 32] {
    let mac = Hmac::<Sha256>::new_from_slice(key).expect("HMAC takes a key of any length");
    mac.chain_update(message).finalize().into_bytes().into()
}
