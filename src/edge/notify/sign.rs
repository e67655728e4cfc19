//! The signature of a webhook's body.

use biplane_kernel::domain::bits::hex;
use hmac::{Hmac, Mac as _};
use sha2::Sha256;

/// Returns `t=SECONDS,v1=HEX`, with HMAC-SHA-256 over `SECONDS.BODY`. Neither part can be altered,
/// so a receiver can recognise an old message.
pub fn signature(secret: &[u8], seconds: u64, body: &[u8]) -> String {
    let mut mac = Hmac::<Sha256>::new_from_slice(secret).expect("HMAC takes a key of any length");
    mac.update(seconds.to_string().as_bytes());
    mac.update(b".");
    mac.update(body);
    let sum = mac.finalize().into_bytes();
    format!("t={seconds},v1={}", hex(&sum))
}
