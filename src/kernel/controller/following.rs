//! What a controller's DNS server answers while its own state may be old.
//!
//! A controller that is out of touch with the quorum does not learn of a switch, and resolvers ask it like any other. So it
//! follows the routes that other controllers show, over the API or through gateways, and asks the other DNS servers for
//! the serials of the zones. It answers from the newest of what it knows. Where another server answers with a newer zone it
//! says SERVFAIL, and resolvers turn to that one. Of several servers the newest never does, so there is always one that
//! answers.
//!
//! | this controller | another server answers with a newer zone | answer |
//! |---|---|---|
//! | is in touch | | its own state |
//! | is out of touch | no | the newest routes that it knows |
//! | is out of touch | yes | SERVFAIL |
//! | has just started, or stood still | not asked yet | SERVFAIL, until the others have answered or their time is over |
//!
//! This machine is as pure as the kernel, and beside it: it works when the kernel's disk is full and when the kernel does
//! not answer. Its shell (`runtime::following`, or the simulator) feeds it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::limits::{IN_TOUCH_WINS, RELAYED, ZONES_ASKED};
use crate::controller::view::names::NameTable;
use crate::controller::view::published::View;
use crate::domain::{Address, GroupName, MemberId, Moment, Route, is_before_restore};
use crate::ledger::{Cluster, Member, WATCHED_SINCE};
use crate::zone::{Zone, is_newer, render};

/// Zones by origin.
type Zones = Arc<BTreeMap<String, Arc<Zone>>>;

/// What a DNS server answers from.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Served {
    /// Zones by origin.
    pub zones: Zones,
    /// The origins of those for which it says SERVFAIL.
    pub withheld: Arc<BTreeSet<String>>,
}

/// One question to another DNS server: the serial of a zone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SerialQuestion {
    /// The member asked.
    pub member: MemberId,
    /// Its DNS address.
    pub server: Address,
    /// The zone.
    pub origin: String,
}

/// What becomes of a gateway's offer to tell what it follows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Offer {
    /// It is to tell the whole of it.
    Wanted,
    /// This controller is in touch, as far as it knows, and has not come so far: it may have lost touch a moment ago.
    Later,
    /// It is no news.
    Known,
}

/// What the kernel showed last.
#[derive(Clone, Debug, Default)]
struct Own {
    in_quorum: bool,
    cluster: Option<Arc<Cluster>>,
    routes: Arc<BTreeMap<GroupName, Route>>,
    zones: Zones,
    revision: u64,
    config: u64,
    ruleset: u32,
}

/// The machine: see the module.
#[derive(Clone, Debug)]
pub struct Following {
    me: MemberId,
    own: Own,
    /// Whether the kernel does not answer.
    stuck: bool,
    /// Since when it has been in touch; nothing while it is not.
    in_touch: Option<Moment>,
    /// Whether its own state may be old.
    doubts: bool,
    /// Whether nothing is known yet of the others: what it would say may be very old.
    blank: bool,
    /// The newest that others told.
    learned: Option<NameTable>,
    /// The zones by that, where they are newer than its own, and of which revision and own zones they were made.
    followed: Zones,
    made_of: Option<(u64, Zones)>,
    /// The newest serial that another server answered with, by zone.
    elsewhere: BTreeMap<String, u32>,
    /// The controllers that are followed now.
    followees: BTreeSet<MemberId>,
    /// When a gateway last told what it follows.
    relayed: Option<Moment>,
}

impl Following {
    /// Of a process that starts: what its disk holds may be old.
    pub fn new(me: MemberId) -> Self {
        Self {
            me,
            own: Own::default(),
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

    /// The kernel shows this now.
    pub fn shown(&mut self, now: Moment, view: &View) {
        self.own = Own {
            in_quorum: view.in_quorum,
            cluster: view.cluster.clone(),
            routes: Arc::clone(&view.routes),
            zones: Arc::clone(&view.zones),
            revision: view.ledger.revision(),
            config: view.ledger.config_version(),
            ruleset: view.ledger.ruleset(),
        };
        self.look(now);
    }

    /// Whether the kernel does not answer.
    pub fn stuck(&mut self, now: Moment, stuck: bool) {
        if self.stuck != stuck {
            self.stuck = stuck;
            self.look(now);
        }
    }

    /// The process stood still for a while, and its machine perhaps with it. How long it was in touch before says nothing.
    pub fn woke(&mut self, now: Moment) {
        self.in_touch = self.in_touch.map(|_| now);
        self.doubts = true;
        self.blank = true;
        self.elsewhere.clear();
    }

    fn look(&mut self, now: Moment) {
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

    /// Whether others are to be asked and followed.
    pub const fn doubts(&self) -> bool {
        self.doubts
    }

    /// Whether nothing is known of the others yet.
    pub const fn is_blank(&self) -> bool {
        self.blank
    }

    /// Whether what it answers is as new as what the quorum agrees on: it is in touch itself, or follows who is.
    pub fn is_current(&self, now: Moment) -> bool {
        self.in_touch.is_some()
            || !self.followees.is_empty()
            || self.relayed.is_some_and(|at| now.since(at) <= RELAYED)
    }

    fn others(&self) -> impl Iterator<Item = &Member> {
        let members = self.own.cluster.iter().flat_map(|cluster| cluster.serving());
        members.filter(|member| member.id != self.me)
    }

    /// Whether another controller answers DNS, too.
    pub fn has_others(&self) -> bool {
        self.others().next().is_some()
    }

    /// Whether the settings of the zones are known yet.
    pub const fn knows_settings(&self) -> bool {
        self.own.cluster.is_some()
    }

    /// Whether it is known that no other controller answers DNS.
    pub fn is_alone(&self) -> bool {
        self.own.cluster.is_some() && !self.has_others()
    }

    /// The controllers to follow, and where their API is. None where a member is older than this way to ask.
    pub fn followees(&self) -> Vec<(MemberId, Address)> {
        let known = self.doubts && self.own.ruleset >= WATCHED_SINCE;
        let others = self.others().filter(|_| known);
        others.filter_map(|member| Some((member.id, member.api_address.clone()?))).collect()
    }

    /// What to ask the other DNS servers, all at once.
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

    /// What came of a round of questions that began then: the serials of those who answered.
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
        // What the quorum agrees on is right, whatever others say for long.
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

    /// Another controller, which is in touch, tells what its names follow.
    pub fn told(&mut self, member: MemberId, names: &NameTable) {
        if is_before_restore(names.revision, self.own.revision) {
            return;
        }
        self.followees.insert(member);
        self.learn(names);
    }

    /// That controller is not followed any more.
    pub fn lost(&mut self, member: MemberId) {
        self.followees.remove(&member);
    }

    /// A gateway has a table of this revision from a controller that is in touch.
    pub fn offered(&mut self, now: Moment, revision: u64) -> Offer {
        let known = self.learned.as_ref().map_or(0, |learned| learned.revision);
        if is_before_restore(revision, self.own.revision) {
            // It follows an old controller, which proves nothing about this cluster's routes.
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

    /// A gateway tells the whole of what it follows.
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
            // A change says nothing without what was before.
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

    /// Renders what others told, where that is newer.
    fn make_zones(&mut self) {
        let (Some(learned), Some(cluster)) = (&self.learned, &self.own.cluster) else { return };
        let made = self.made_of.as_ref();
        if made
            .is_some_and(|(of, own)| *of == learned.revision && Arc::ptr_eq(own, &self.own.zones))
        {
            return;
        }
        self.made_of = Some((learned.revision, Arc::clone(&self.own.zones)));
        // An epoch never goes back, whoever tells.
        let newest = |group: &GroupName| {
            let (own, told) = (self.own.routes.get(group), learned.groups.get(group));
            let newer = |told: &&Route| own.is_none_or(|own| own.epoch <= told.epoch);
            told.filter(newer).or(own)
        };
        let mut zones = BTreeMap::new();
        for (origin, settings) in &cluster.zones {
            let own = self.own.zones.get(origin).map_or(0, |zone| zone.serial);
            let told = learned.serials.get(origin).copied().unwrap_or(own);
            if is_newer(told, own) {
                // By other settings it is not what the others show: a server that shows it goes first.
                let serial = if learned.config == self.own.config { told } else { own };
                let zone = render(settings, serial, newest);
                zones.insert(origin.clone(), Arc::new(zone));
            }
        }
        self.followed = Arc::new(zones);
    }

    /// What to answer from now on.
    pub fn served(&self) -> Served {
        if !self.doubts {
            return Served { zones: Arc::clone(&self.own.zones), withheld: Arc::default() };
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
        let withheld = withheld.map(|(origin, _)| origin.clone()).collect();
        Served { zones, withheld: Arc::new(withheld) }
    }
}
