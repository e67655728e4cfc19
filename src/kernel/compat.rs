//! Deprecated methods and functions of earlier versions. The crate `biplane` offers them at their
//! former paths.

use biplane_model::GroupName;

use crate::ledger::{ChatService, Format, Ledger, Notify};
use crate::zone::{ZoneName, ZoneSettings};

pub mod indexed {
    use serde::{Deserializer, Serialize as _, Serializer};

    use crate::ledger::Ledger;

    #[deprecated(note = "use `Serialize`")]
    pub fn encode<S: Serializer>(ledger: &Ledger, to: S) -> Result<S::Ok, S::Error> {
        ledger.serialize(to)
    }

    #[deprecated(note = "use `Ledger::deserialize_indexed`")]
    pub fn decode<'de, D: Deserializer<'de>>(from: D) -> Result<Ledger, D::Error> {
        Ledger::deserialize_indexed(from)
    }
}

impl Ledger {
    #[doc(hidden)]
    #[deprecated(note = "use `against_shift`")]
    pub fn shift_obstacles(&self, group: &GroupName) -> Vec<String> {
        // `[50]` is a valid list of steps for a gradual shift, so only reasons against a shift that
        // concern the group are reported.
        self.against_shift(group, &[50]).iter().map(ToString::to_string).collect()
    }
}

impl Notify {
    #[doc(hidden)]
    #[deprecated(note = "use `Cluster::needs_ruleset`")]
    pub fn names_chat_feature(&self) -> bool {
        match &self.format {
            Some(Format::Template(text)) => {
                text.contains("${sign}") || text.contains("${timestamp}")
            }
            Some(format) => ChatService::of(format).is_some(),
            None => false,
        }
    }
}

impl ZoneSettings {
    #[doc(hidden)]
    #[deprecated(note = "use `Cluster::needs_ruleset`")]
    pub fn has_more_than_addresses(&self) -> bool {
        let newer = |name: &ZoneName| name.is_wildcard() || !name.aliases.is_empty();
        !self.fixed.is_usual() || self.names.iter().any(newer)
    }
}

biplane_model::errors_as_text!(
    crate::consensus::ImpossibleChange,
    crate::consensus::LogError,
    crate::controller::StartError,
    crate::ledger::ReplayError,
);
