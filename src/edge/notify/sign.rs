//! The signature of a webhook's body.

use biplane_kernel::domain::bits::hex;
use hmac::{Hmac, Mac as _};
use sha2::Sha256;

/// `t=SECONDS,v1=HEX`: HMAC-SHA-256 over `SECONDS.BODY`, so that neither can be changed and an old one is known as old.
pub fn signature(secret: &[u8], seconds: u64, body: &[u8]) -> String {
    let mut mac = Hmac::<Sha256>::new_from_slice(secret).expect("HMAC takes a key of any length");
    mac.update(seconds.to_string().as_bytes());
    mac.update(b".");
    mac.update(body);
    let sum = mac.finalize().into_bytes();
    format!("t={seconds},v1={}", hex(&sum))
}
