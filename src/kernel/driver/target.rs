//! What a driver wants a target to hold, what it finds there, and why a call fails.

use std::collections::BTreeMap;
use std::fmt;
use std::net::IpAddr;
use std::time::Duration;

use biplane_model::{
    Collect as _, Endpoint, Epoch, GroupName, PlaneName, RouteEntry, ServiceName, legible,
};
use sha2::{Digest as _, Sha256};

use super::limits;

/// The route that a target should serve.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Wanted {
    /// The name of the writer. It is the same in all drivers of one cluster.
    pub owner: String,
    /// The name of the route in the cluster file.
    pub route: ServiceName,
    /// The group that the route follows.
    pub group: GroupName,
    /// The earlier names of that group, which a target's stamp may still have.
    pub former_groups: Vec<GroupName>,
    pub epoch: Epoch,
    /// A revision of the route table in which the route had these values. It orders configuration
    /// changes, because they do not raise the epoch.
    pub revision: u64,
    /// The active plane. A target without weights sends all traffic there.
    pub plane: PlaneName,
    /// The percentage of the traffic for each plane. The sum is 100.
    pub weights: BTreeMap<PlaneName, u8>,
    /// The address of each plane of `weights`.
    pub upstream: BTreeMap<PlaneName, Endpoint>,
    /// Whether only the active plane may get traffic, even as a backup.
    pub exclusive: bool,
    /// The group's working `gateways`. A DNS name without addresses of its own leads to them.
    pub gateways: Vec<IpAddr>,
}

impl Wanted {
    /// Converts an entry of the route table. Returns `None` if the active plane has no upstream,
    /// because such a route points nowhere. The revision is 0.
    pub fn of(owner: &str, route: &ServiceName, entry: &RouteEntry) -> Option<Self> {
        entry.upstream.get(&entry.plane)?;
        let other = entry.upstream.keys().find(|plane| **plane != entry.plane);
        let share = if entry.exclusive || other.is_none() { 0 } else { entry.share.min(100) };
        let weight = |plane: &PlaneName| match plane {
            _ if *plane == entry.plane => 100 - share,
            _ if Some(plane) == other => share,
            _ => 0,
        };
        Some(Self {
            owner: owner.to_owned(),
            route: route.clone(),
            group: entry.group.clone(),
            former_groups: entry.former_groups.clone(),
            epoch: entry.epoch,
            revision: 0,
            plane: entry.plane.clone(),
            weights: entry
                .upstream
                .keys()
                .map(|plane| (plane.clone(), weight(plane)))
                .collect_map(),
            upstream: entry.upstream.clone(),
            exclusive: entry.exclusive,
            gateways: entry.gateways.clone(),
        })
    }

    /// Returns the stamp that is written with this route.
    pub fn stamp(&self) -> Stamp {
        Stamp {
            owner: self.owner.clone(),
            group: self.group.to_string(),
            epoch: self.epoch,
            config: Some(self.config()),
        }
    }

    pub fn config(&self) -> ConfigVersion {
        let digest = |text: &str| {
            let bytes = Sha256::digest(text);
            u32::from_be_bytes([bytes[0], bytes[1], bytes[2], bytes[3]])
        };
        let upstreams = self.upstream.iter().map(|(plane, address)| format!("{plane}={address}"));
        let gateways = self.gateways.iter().map(ToString::to_string).collect_set();
        let values: Vec<String> =
            upstreams.chain([self.exclusive.to_string()]).chain(gateways).collect();
        ConfigVersion {
            revision: self.revision,
            route: digest(self.route.as_str()),
            values: digest(&values.join(" ")),
        }
    }

    /// Returns this route as it would be after a switchover to `plane`.
    pub fn switched_to(&self, plane: &PlaneName) -> Self {
        let weight = |it: &PlaneName| (it.clone(), if it == plane { 100 } else { 0 });
        let weights = self.weights.keys().map(weight).collect_map();
        Self { plane: plane.clone(), weights, ..self.clone() }
    }

    /// Returns the planes that get traffic, with their percentages.
    pub fn serving(&self) -> impl Iterator<Item = (&PlaneName, u8)> {
        self.weights
            .iter()
            .filter(|(_, weight)| **weight > 0)
            .map(|(plane, weight)| (plane, *weight))
    }
}

/// The configuration from which a route was written. As text: `REVISION-ROUTE-VALUES`. It holds
/// digests, so that a stamp with the longest names fits into one TXT string.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ConfigVersion {
    pub(super) revision: u64,
    /// A digest of the route's name.
    pub(super) route: u32,
    /// A digest of the route's settings that reach a target.
    pub(super) values: u32,
}

impl ConfigVersion {
    /// Returns the version to store while this one replaces `old`. If the settings differ, it claims
    /// neither the old nor the new ones.
    #[must_use]
    pub fn while_replacing(self, old: Option<Self>) -> Self {
        const UNKNOWN_VALUES: u32 = 0;
        let unchanged = old.is_some_and(|old| old.values == self.values);
        if unchanged { self } else { Self { values: UNKNOWN_VALUES, ..self } }
    }

    pub fn parse(text: &str) -> Option<Self> {
        let mut parts = text.split('-');
        let revision = parts.next()?.parse().ok()?;
        let mut digest = || u32::from_str_radix(parts.next()?, 16).ok();
        Some(Self { revision, route: digest()?, values: digest()? })
    }
}

impl fmt::Display for ConfigVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{:08x}-{:08x}", self.revision, self.route, self.values)
    }
}

/// A marker that records which cluster wrote a route to a target, and at which epoch. As text:
/// `owner=prod group=shop epoch=1.7 config=52-4b5e57f6-0c1d9a3e`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stamp {
    /// The name of the writer.
    pub owner: String,
    /// The group. Epochs of different groups cannot be compared.
    pub group: String,
    pub epoch: Epoch,
    /// `None` if an earlier version of Biplane wrote the stamp, or an external program does not
    /// store this part.
    pub config: Option<ConfigVersion>,
}

impl Stamp {
    /// Parses the text that a target stores in `place`.
    ///
    /// # Errors
    /// [`Failure::Foreign`] if the text is not a stamp.
    pub fn parse(text: &str, place: &str) -> Result<Self, Failure> {
        let field = |key| text.split_whitespace().find_map(|word| word.strip_prefix(key));
        let read = || {
            let owner = field("owner=")?.to_owned();
            let group = field("group=")?.to_owned();
            let config = field("config=").and_then(ConfigVersion::parse);
            Some(Self { owner, group, epoch: field("epoch=")?.parse().ok()?, config })
        };
        read().ok_or_else(|| {
            let text = detail(text);
            Failure::Foreign(format!("{place} holds `{text}`, which is not an epoch: remove it"))
        })
    }
}

impl fmt::Display for Stamp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "owner={} group={} epoch={}", self.owner, self.group, self.epoch)?;
        self.config.map_or(Ok(()), |config| write!(f, " config={config}"))
    }
}

/// The state read from a target.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Observed {
    /// `None` if no driver has written to the target.
    pub stamp: Option<Stamp>,
    /// Whether the target's values equal those of the wanted route.
    pub matches: bool,
    /// The version used in the precondition of a write, in the target's own format.
    pub version: String,
    /// For a target with several servers, the state of each. `None` if it could not be read.
    pub replicas: Vec<Option<Self>>,
    /// Why some of those servers could not be read. The text names them.
    pub unread: Option<Failure>,
}

/// The reason why a call failed. Each text says what happened and what to check.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Failure {
    /// The precondition failed. The next observation shows the other writer's stamp.
    #[error("another writer has changed the target since it was read")]
    Newer,
    /// The target belongs to another cluster, group or tool.
    #[error("{0}")]
    Foreign(String),
    /// The target was written from a newer configuration than the driver has.
    #[error("{0}")]
    Stale(String),
    /// The credentials are missing, wrong or insufficient.
    #[error("{0}")]
    Denied(String),
    /// The request or the settings are wrong.
    #[error("{0}")]
    Invalid(String),
    /// The target requests a later retry, after the given delay if there is one.
    #[error("{0}")]
    Busy(String, Option<Duration>),
    /// The write may or may not have happened.
    #[error("{0}")]
    Unknown(String),
}

impl Failure {
    /// Returns the failure for a stamp's DNS name that has more than one TXT record.
    pub fn of_several_stamps(name: &str) -> Self {
        Self::Foreign(format!("{name} has several TXT records: remove them"))
    }

    /// Returns the failure for a stamp's DNS name that is a CNAME.
    pub fn of_cname(name: &str) -> Self {
        Self::Invalid(format!(
            "{name} is a CNAME, so it can have no other records: remove it from the zone"
        ))
    }

    /// Returns a one-word label for metrics and logs.
    pub const fn word(&self) -> &'static str {
        match self {
            Self::Newer => "newer",
            Self::Foreign(_) => "foreign",
            Self::Stale(_) => "stale",
            Self::Denied(_) => "denied",
            Self::Invalid(_) => "invalid",
            Self::Busy(..) => "busy",
            Self::Unknown(_) => "unknown",
        }
    }

    /// Returns whether the failure persists until an operator changes something.
    pub const fn is_lasting(&self) -> bool {
        matches!(self, Self::Foreign(_) | Self::Stale(_) | Self::Denied(_) | Self::Invalid(_))
    }
}

/// Turns text from a target into one short line without control characters.
pub fn detail(text: &str) -> String {
    let short = legible::shortened(text.trim(), limits::DETAIL_CHARS);
    legible::one_line(&short.replace('\n', "; "))
}

#[cfg(test)]
pub(super) mod tests {
    use biplane_model::OnSwitch;

    use super::*;

    fn entry(counter: u64, plane: &str, share: u8) -> RouteEntry {
        let upstream = [("east", "192.0.2.20:443"), ("west", "[2001:db8::20]:8443")];
        let upstream = upstream.map(|(plane, address)| {
            (PlaneName::new(plane).unwrap(), Endpoint::try_from(address.to_owned()).unwrap())
        });
        RouteEntry {
            group: GroupName::new("shop").unwrap(),
            plane: PlaneName::new(plane).unwrap(),
            epoch: Epoch { generation: 1, counter },
            on_switch: OnSwitch::Cut,
            upstream: upstream.into(),
            share,
            counted: false,
            relief: false,
            home: None,
            affinity: biplane_model::Affinity::default(),
            exclusive: false,
            more_servers: BTreeMap::new(),
            down: Vec::new(),
            excluded: Vec::new(),
            max_errors: None,
            fault: None,
            isolation: None,
            proxy_protocol: None,
            former_groups: Vec::new(),
            hold: None,
            gateways: Vec::new(),
            no_fallback: false,
            both_planes_write: false,
            confirmers: BTreeMap::new(),
        }
    }

    fn of(entry: &RouteEntry) -> Option<Wanted> {
        Wanted::of("prod", &ServiceName::new("web").unwrap(), entry)
    }

    /// Returns the route `web` of the group `shop`, at epoch 1.`counter`.
    pub(in super::super) fn wanted(counter: u64, plane: &str, share: u8) -> Wanted {
        of(&entry(counter, plane, share)).unwrap()
    }

    #[test]
    fn share_becomes_weights_unless_group_is_exclusive() {
        let weights = |entry| of(&entry).unwrap().weights.into_values().collect::<Vec<_>>();
        assert_eq!(weights(entry(1, "east", 0)), [100, 0]);
        assert_eq!(weights(entry(1, "west", 25)), [25, 75]);
        assert_eq!(weights(entry(1, "east", 255)), [0, 100]);
        assert_eq!(weights(RouteEntry { exclusive: true, ..entry(1, "east", 25) }), [100, 0]);
    }

    #[test]
    fn route_without_upstream_for_active_plane_is_rejected() {
        assert_eq!(of(&entry(1, "north", 0)), None);
        assert_eq!(of(&RouteEntry { upstream: BTreeMap::new(), ..entry(1, "east", 0) }), None);
    }

    #[test]
    fn stamp_round_trips_and_other_text_is_foreign() {
        let stamp = wanted(7, "east", 0).stamp();
        assert_eq!(Stamp::parse(&format!("{stamp} later=field\n"), "x"), Ok(stamp));
        for text in ["", "v=spf1 -all", "owner=a group=b epoch=7", "owner=a epoch=1.7"] {
            assert!(matches!(Stamp::parse(text, "x"), Err(Failure::Foreign(_))), "{text}");
        }
    }
}
