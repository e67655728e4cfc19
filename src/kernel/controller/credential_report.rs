//! What a controller knows about certificates and tokens: an input, and a frame to the others.

use serde::{Deserialize, Serialize};

use crate::domain::{PrincipalName, WallTime};

/// The certificate or token with which a gateway, an agent or a client last logged in.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Login {
    /// Who logged in, such as `gateway edge-1`.
    pub party: String,
    /// The name of the certificate or token.
    pub name: PrincipalName,
    /// Whether it is a certificate.
    pub certificate: bool,
    /// When the alarm begins, and when it expires. Absent if it needs no alarm.
    pub expiry: Option<(WallTime, WallTime)>,
}

/// What one controller knows about certificates and tokens.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CredentialReport {
    /// Why it does not use its changed certificate files.
    pub fault: Option<String>,
    /// The last login of each party; at most [`super::limits::LOGINS_REPORTED`].
    pub logins: Vec<Login>,
}
