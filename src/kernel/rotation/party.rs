//! A process or a person that connects to controllers, with the authorities that it trusts.

use biplane_model::{Fingerprint, WallTime, named};
use serde::{Deserialize, Serialize};

named! {
    /// The kind of a party.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
    #[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
    pub enum PartyKind {
        /// A controller or a witness.
        Controller = "controller",
        /// A standalone observer.
        Observer = "observer",
        /// A gateway.
        Gateway = "gateway",
        /// An agent.
        Agent = "agent",
        /// Any other user of the API.
        Client = "client",
    }
}

/// A process or a person that connects to controllers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Party {
    /// The kind of party.
    pub kind: PartyKind,
    /// The party's name. For a client, the name of its token or certificate.
    pub name: String,
    /// Milliseconds since this controller last had contact with the party. Null if the cluster
    /// knows the party, but this controller has had no contact.
    pub age_ms: Option<u64>,
    /// The authorities that the party trusts. Null if it does not report them.
    pub trusts: Option<Vec<Fingerprint>>,
    /// The authority that signed its certificate. Null if it uses a token.
    pub signer: Option<Fingerprint>,
    /// The expiry of its certificate chain or token. Null if there is none, or it is unknown.
    pub expires: Option<WallTime>,
    /// The reason why the party has not loaded its changed certificate files. A controller reports
    /// this only for itself.
    pub fault: Option<String>,
}

impl Party {
    /// Returns a party of which only the kind and the name are known.
    pub fn unheard(kind: PartyKind, name: &str) -> Self {
        let name = name.to_owned();
        Self { kind, name, age_ms: None, trusts: None, signer: None, expires: None, fault: None }
    }
}
