//! What processes report about certificates: their authorities, and when they expire.

use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use crate::{WallTime, whole_ms};

/// A certificate raises an alarm at most this many days before it expires.
pub const CERTIFICATE_DAYS: i64 = 30;
/// Maximum number of certificates of listeners, consoles and receivers that one process reports.
/// It reports those whose alarms begin first.
pub const CERTIFICATES_REPORTED: usize = 16;

/// The end of one certificate of a chain, and the time from which that raises an alarm.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Expiry {
    /// When the alarm begins.
    pub alarm_from: WallTime,
    /// When the certificate expires.
    pub until: WallTime,
    /// The name of the certificate, if it is that of an authority.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub authority: Option<String>,
}

impl Expiry {
    /// The longest time between the alarm and the expiry.
    pub const NOTICE: Duration = Duration::from_hours(24 * CERTIFICATE_DAYS.unsigned_abs());

    /// Begins the alarm in the last quarter of `lifetime`, and at most [`Self::NOTICE`] before
    /// `until`. Tools that renew by themselves usually do so when a third is left, so the alarm
    /// means that a renewal has failed.
    pub fn new(until: WallTime, lifetime: Duration, authority: Option<String>) -> Self {
        let notice = whole_ms(Self::NOTICE.min(lifetime / 4));
        Self { alarm_from: WallTime(until.0.saturating_sub(notice)), until, authority }
    }

    /// Returns whether the last quarter of the alarm's time has begun, and at most three days are left.
    pub fn is_urgent(&self, now: WallTime) -> bool {
        let notice = self.until.0.saturating_sub(self.alarm_from.0);
        self.until.0.saturating_sub(now.0) <= (notice / 4).min(whole_ms(Duration::from_hours(72)))
    }

    /// Returns whether the alarm has begun.
    pub fn is_due(&self, now: WallTime) -> bool {
        self.alarm_from <= now
    }
}

/// A certificate in the files of a controller or a gateway, other than a controller's own.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct WatchedCertificate {
    /// What uses it, such as `console` or `listener shop.example.com`.
    pub used_by: String,
    /// The path of its file.
    pub file: String,
    /// Its expiry.
    pub expiry: Expiry,
}

impl WatchedCertificate {
    /// Keeps the [`CERTIFICATES_REPORTED`] certificates whose alarms begin first.
    pub fn keep_most_urgent(all: &mut Vec<Self>) {
        all.sort_by_key(|it| it.expiry.alarm_from);
        all.truncate(CERTIFICATES_REPORTED);
    }
}

/// The identifier of an authority: the first 16 hex digits of the SHA-256 fingerprint of its
/// certificate.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(try_from = "String")]
pub struct Fingerprint(String);

impl Fingerprint {
    /// Returns the fingerprint of a certificate in DER.
    pub fn of(certificate: &[u8]) -> Self {
        Self(hex::encode(&Sha256::digest(certificate)[..8]))
    }
}

impl TryFrom<String> for Fingerprint {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        let is_hex = text.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'));
        (is_hex && text.len() == 16).then_some(Self(text)).ok_or("a fingerprint has 16 hex digits")
    }
}

impl fmt::Display for Fingerprint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}
