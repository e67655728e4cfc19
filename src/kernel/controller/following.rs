//! Decides what a controller's DNS server serves while its own state may be stale.
//!
//! A controller without contact to the quorum misses switchovers, but resolvers still query it. It
//! therefore follows the routes that other controllers publish, through their API or through
//! gateways, and queries the other DNS servers for their zone serials. It serves the newest data
//! that it has. If another server has a newer zone, it responds SERVFAIL, so that resolvers turn to
//! that server. The server with the newest zone never does, so one server always responds.
//!
//! | this controller | another server has a newer zone | response |
//! |---|---|---|
//! | is in contact with the quorum | | its own state |
//! | is out of contact | no | the newest routes that it knows |
//! | is out of contact | yes | SERVFAIL |
//! | has just started or resumed | not queried yet | SERVFAIL, until the others have responded or timed out |
//!
//! This state machine is pure like the controller's main one (the *kernel*), but separate from it,
//! so it works when the kernel's disk is full or the kernel hangs. `runtime::node::following` or
//! the simulator drives it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use biplane_model::{Address, Collect as _, GroupName, MemberId, Moment, Route, is_before_restore};

use super::limits::{IN_TOUCH_WINS, RELAYED, ZONES_ASKED};
use crate::controller::view::names::NameTable;
use crate::controller::view::published::View;
use crate::ledger::{Cluster, Member};
use crate::zone::{Zone, is_newer, render};

/// Zones by origin.
type Zones = Arc<BTreeMap<String, Arc<Zone>>>;

/// The zones that a DNS server serves.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ServedZones {
    /// Zones by origin.
    pub zones: Zones,
    /// The origins of the zones for which the server responds SERVFAIL.
    pub withheld: Arc<BTreeSet<String>>,
}

/// A query to another DNS server for the serial of a zone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SerialQuestion {
    /// The controller to query.
    pub member: MemberId,
    /// The controller's DNS address.
    pub server: Address,
    /// The zone's origin.
    pub origin: String,
}

/// The reply to a gateway's offer to send the routes that it follows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Offer {
    /// The gateway should send its whole table.
    Wanted,
    /// The table is newer, but this controller believes that it is in contact with the quorum. It
    /// may have just lost contact, so the gateway should offer again.
    Later,
    /// The table holds nothing new.
    Known,
}

/// The relevant parts of the state that the kernel last published (its `View`).
#[derive(Clone, Debug, Default)]
struct OwnState {
    in_quorum: bool,
    cluster: Option<Arc<Cluster>>,
    routes: Arc<BTreeMap<GroupName, Route>>,
    zones: Zones,
    revision: u64,
    config: u64,
}

/// The state machine that the module documentation describes.
#[derive(Clone, Debug)]
pub struct Following {
    me: MemberId,
    own: OwnState,
    /// Whether the kernel is unresponsive.
    stuck: bool,
    /// Since when this controller has been in contact with the quorum, or `None` while it is not.
    in_touch: Option<Moment>,
    /// Whether this controller's own state may be stale.
    doubts: bool,
    /// Whether nothing is known about the others yet, so that the own state may be very old.
    blank: bool,
    /// The newest routes received from others.
    learned: Option<NameTable>,
    /// The zones rendered from `learned`, where they are newer than the own ones. `made_of` records
    /// the routes' revision (version number) and the own zones from which they were rendered.
    followed: Zones,
    made_of: Option<(u64, Zones)>,
    /// The newest serial that another server responded with, by zone.
    elsewhere: BTreeMap<String, u32>,
    /// The controllers that are currently followed.
    followees: BTreeSet<MemberId>,
    /// When a gateway last relayed or confirmed the routes.
    relayed: Option<Moment>,
}

impl Following {
    /// Creates the state for a starting process, whose stored state may be stale.
    pub fn new(me: MemberId) -> Self {
        Self {
            me,
            own: OwnState::default(),
            stuck: false,
            in_touch: None,
            doubts: true,
            blank: true,
            learned: None,
            followed: Arc::default(),
            made_of: None,
            elsewhere: BTreeMap::new(),
            followees: BTreeSet::new(),
            relayed: None,
        }
    }

    /// Records the kernel's latest view.
    pub fn shown(&mut self, now: Moment, view: &View) {
        self.own = OwnState {
            in_quorum: view.in_quorum,
            cluster: view.cluster.clone(),
            routes: Arc::clone(&view.routes),
            zones: Arc::clone(&view.zones),
            revision: view.ledger.revision(),
            config: view.ledger.config_version(),
        };
        self.update_contact(now);
    }

    /// Records whether the kernel is unresponsive.
    pub fn stuck(&mut self, now: Moment, stuck: bool) {
        if self.stuck != stuck {
            self.stuck = stuck;
            self.update_contact(now);
        }
    }

    /// Records that the process, and perhaps its host, was suspended. Contact with the quorum
    /// before that does not count.
    pub fn woke(&mut self, now: Moment) {
        self.in_touch = self.in_touch.map(|_| now);
        self.doubts = true;
        self.blank = true;
        self.elsewhere.clear();
    }

    fn update_contact(&mut self, now: Moment) {
        if self.own.in_quorum && !self.stuck {
            self.in_touch.get_or_insert(now);
        } else {
            self.in_touch = None;
            self.doubts = true;
        }
        if self.doubts {
            self.make_zones();
        }
    }

    /// Returns whether the own state may be stale, so that others must be queried and followed.
    pub const fn doubts(&self) -> bool {
        self.doubts
    }

    /// Returns whether nothing is known about the others yet.
    pub const fn is_blank(&self) -> bool {
        self.blank
    }

    /// Returns whether the served routes are up to date: this controller is in contact with the
    /// quorum, or follows one that is.
    pub fn is_current(&self, now: Moment) -> bool {
        self.in_touch.is_some()
            || !self.followees.is_empty()
            || self.relayed.is_some_and(|at| now.since(at) <= RELAYED)
    }

    fn others(&self) -> impl Iterator<Item = &Member> {
        let controllers = self.own.cluster.iter().flat_map(|cluster| cluster.serving());
        controllers.filter(|controller| controller.id != self.me)
    }

    /// Returns whether another controller also serves DNS.
    pub fn has_others(&self) -> bool {
        self.others().next().is_some()
    }

    /// Returns whether the zone settings are known yet.
    pub const fn knows_settings(&self) -> bool {
        self.own.cluster.is_some()
    }

    /// Returns whether it is known that no other controller serves DNS.
    pub fn is_alone(&self) -> bool {
        self.own.cluster.is_some() && !self.has_others()
    }

    /// Returns the controllers to follow, with their API addresses. Empty if the own state is
    /// trusted.
    pub fn followees(&self) -> Vec<(MemberId, Address)> {
        let others = self.others().filter(|_| self.doubts);
        others
            .filter_map(|controller| Some((controller.id, controller.api_address.clone()?)))
            .collect()
    }

    /// Returns the serial queries to send to the other DNS servers, all at once.
    pub fn questions(&self) -> Vec<SerialQuestion> {
        if !self.doubts {
            return Vec::new();
        }
        let others =
            self.others().filter_map(|member| Some((member.id, member.dns_address.clone()?)));
        let zones = self.own.cluster.iter().flat_map(|cluster| cluster.zones.keys());
        let zones: Vec<&String> = zones.take(ZONES_ASKED).collect();
        let ask = |(member, server): (MemberId, Address)| {
            let origins = zones.iter().map(|origin| (*origin).clone());
            let server = &server;
            origins
                .map(|origin| SerialQuestion { member, server: server.clone(), origin })
                .collect::<Vec<_>>()
        };
        others.flat_map(ask).collect()
    }

    /// Records the serials received in a round of queries that started at `began`.
    pub fn answered(
        &mut self,
        now: Moment,
        began: Moment,
        serials: impl IntoIterator<Item = (String, u32)>,
    ) {
        self.elsewhere.clear();
        for (origin, serial) in serials {
            let newest = self.elsewhere.entry(origin).or_insert(serial);
            if is_newer(serial, *newest) {
                *newest = serial;
            }
        }
        self.blank = false;
        let Some(since) = self.in_touch else { return };
        let behind = |(origin, serial): (&String, &u32)| {
            self.own.zones.get(origin).is_some_and(|zone| is_newer(*serial, zone.serial))
        };
        let caught_up = since <= began && !self.elsewhere.iter().any(behind);
        // After long enough in the quorum, trust the own state regardless of what other servers
        // report.
        if caught_up || now.since(since) >= IN_TOUCH_WINS {
            *self = Self {
                own: std::mem::take(&mut self.own),
                in_touch: self.in_touch,
                doubts: false,
                blank: false,
                ..Self::new(self.me)
            };
        }
    }

    /// Records the routes from another controller that is in contact with the quorum.
    pub fn told(&mut self, controller: MemberId, names: &NameTable) {
        if is_before_restore(names.revision, self.own.revision) {
            return;
        }
        self.followees.insert(controller);
        self.learn(names);
    }

    /// Records that `member` is not followed any more.
    pub fn lost(&mut self, controller: MemberId) {
        self.followees.remove(&controller);
    }

    /// Handles a gateway's offer of a table with this revision, which it has from a controller in
    /// contact with the quorum.
    pub fn offered(&mut self, now: Moment, revision: u64) -> Offer {
        let known = self.learned.as_ref().map_or(0, |learned| learned.revision);
        if is_before_restore(revision, self.own.revision) {
            // The gateway follows a controller from before a restore, which proves nothing about
            // this cluster's routes.
            Offer::Known
        } else if revision <= known.max(self.own.revision) {
            self.relayed = self.doubts.then_some(now);
            Offer::Known
        } else if self.doubts {
            Offer::Wanted
        } else {
            Offer::Later
        }
    }

    /// Records the whole table that a gateway relayed.
    pub fn relayed(&mut self, now: Moment, names: &NameTable) {
        if self.doubts && !names.change && !is_before_restore(names.revision, self.own.revision) {
            self.relayed = Some(now);
            self.learn(names);
        }
    }

    fn learn(&mut self, names: &NameTable) {
        if !self.doubts {
            return;
        }
        let taken = match &mut self.learned {
            Some(learned) => learned.take(names),
            // An incremental change is useless without its base.
            None if names.change => return,
            None => {
                self.learned = Some(names.clone());
                true
            }
        };
        self.blank = false;
        if taken {
            self.make_zones();
        }
    }

    /// Renders the zones for which the learned routes are newer than the own state.
    fn make_zones(&mut self) {
        let (Some(learned), Some(cluster)) = (&self.learned, &self.own.cluster) else { return };
        let made = self.made_of.as_ref();
        if made
            .is_some_and(|(of, own)| *of == learned.revision && Arc::ptr_eq(own, &self.own.zones))
        {
            return;
        }
        self.made_of = Some((learned.revision, Arc::clone(&self.own.zones)));
        // Never go back to an older epoch, whatever the source.
        let newest = |group: &GroupName| {
            let own = self.own.routes.get(group);
            let relayed = learned.groups.get(group);
            let newer = |relayed: &&Route| own.is_none_or(|own| own.epoch <= relayed.epoch);
            relayed.filter(newer).or(own)
        };
        let mut zones = BTreeMap::new();
        for (origin, settings) in &cluster.zones {
            let own = self.own.zones.get(origin).map_or(0, |zone| zone.serial);
            let relayed = learned.serials.get(origin).copied().unwrap_or(own);
            if is_newer(relayed, own) {
                // With a different configuration, or without knowing the withdrawn gateways, this zone
                // may differ from the other servers'. Keep the old serial, so that a server with the
                // correct zone takes precedence.
                let is_exact = learned.config == self.own.config
                    && !settings.names.iter().any(|it| it.all_gateways);
                let serial = if is_exact { relayed } else { own };
                let zone = render(settings, serial, newest);
                zones.insert(origin.clone(), Arc::new(zone));
            }
        }
        self.followed = Arc::new(zones);
    }

    /// Returns the zones to serve, and those to withhold.
    pub fn served(&self) -> ServedZones {
        if !self.doubts {
            return ServedZones { zones: Arc::clone(&self.own.zones), withheld: Arc::default() };
        }
        let mut zones = Arc::clone(&self.own.zones);
        for (origin, followed) in self.followed.iter() {
            let own = zones.get(origin).map(|zone| zone.serial);
            if own.is_some_and(|own| !is_newer(own, followed.serial)) {
                Arc::make_mut(&mut zones).insert(origin.clone(), Arc::clone(followed));
            }
        }
        let withheld = zones.iter().filter(|(origin, zone)| {
            let elsewhere = self.elsewhere.get(*origin);
            elsewhere.is_some_and(|serial| is_newer(*serial, zone.serial))
                || (self.blank && self.has_others())
        });
        let withheld = withheld.map(|(origin, _)| origin.clone()).collect_set();
        ServedZones { zones, withheld: Arc::new(withheld) }
    }
}
