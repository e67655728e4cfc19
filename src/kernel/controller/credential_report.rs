//! A controller's report on certificates and tokens. It is both an input and a message to the other
//! controllers.

use biplane_model::{PrincipalName, WallTime};
use serde::{Deserialize, Serialize};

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
