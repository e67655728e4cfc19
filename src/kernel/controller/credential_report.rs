//! A controller's report on certificates and tokens. It is both an input and a message to the other
//! members.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::limits;
use crate::domain::{PrincipalName, WallTime, whole_ms};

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
    pub const NOTICE: Duration = Duration::from_hours(24 * limits::CERTIFICATE_DAYS.unsigned_abs());

    /// Begins the alarm in the last quarter of `lifetime`, and at most [`Self::NOTICE`] before
    /// `until`. Tools that renew by themselves usually do so when a third is left, so the alarm
    /// means that a renewal has failed.
    pub fn new(until: WallTime, lifetime: Duration, authority: Option<String>) -> Self {
        let notice = whole_ms(Self::NOTICE.min(lifetime / 4));
        Self { alarm_from: WallTime(until.0.saturating_sub(notice)), until, authority }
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
    /// Keeps the [`limits::CERTIFICATES_REPORTED`] certificates whose alarms begin first.
    pub fn keep_most_urgent(all: &mut Vec<Self>) {
        all.sort_by_key(|it| it.expiry.alarm_from);
        all.truncate(limits::CERTIFICATES_REPORTED);
    }
}

/// The certificate or token with which a gateway, an agent or a client last logged in.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Login {
    /// The party that logged in, such as `gateway edge-1`.
    pub party: String,
    /// The name of the certificate or token.
    pub name: PrincipalName,
    /// Whether the credential is a certificate rather than a token.
    pub certificate: bool,
    /// When the expiry alarm begins, and when the credential expires. `None` if it needs no alarm.
    pub expiry: Option<(WallTime, WallTime)>,
}

/// One controller's report on certificates and tokens.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CredentialReport {
    /// The reason why the controller could not load its changed certificates, tokens or secrets.
    pub fault: Option<String>,
    /// The last login of each party; at most [`super::limits::LOGINS_REPORTED`].
    pub logins: Vec<Login>,
}
