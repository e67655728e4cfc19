//! The layout of a snapshot: one flat object, regardless of which part of the ledger holds a field.
//! Controllers of different versions compare these bytes, so names, order and omissions must not
//! change.

use std::fmt;
use std::sync::Arc;

use serde::de::{Error, IgnoredAny, MapAccess, Visitor};
use serde::ser::SerializeStruct as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::Ledger;
use super::access::token::AccessStore;
use super::alarm::state::AlarmStore;
use super::approval::ask::ApprovalStore;
use super::drill::state::DrillStore;
use super::evacuation::command::EvacuationStore;
use super::event::EventStore;
use super::freeze::restriction::FreezeStore;
use super::groups::GroupStore;
use super::lease::state::LeaseStore;
use super::member::state::MemberStore;
use super::outage::month::OutageStore;
use super::round::state::VoteStore;
use super::routing::RouteStore;
use super::settings::kept::SettingsStore;
use super::shift::state::ShiftStore;
use super::standby::state::StandbyStore;
use super::switchover::state::SwitchoverStore;

/// Implements `Serialize` and `Deserialize` as the derives would for a struct with these fields.
macro_rules! layout {
    ($ledger:ident: $($read:ident $field:ident = $value:expr $(, unless $omit:expr)?;)* => $build:expr) => {
        impl Serialize for Ledger {
            fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
                let $ledger = self;
                $(let $field = Some($value)$(.filter(|$field| !$omit))?;)*
                let mut to = to.serialize_struct("Ledger", 0 $(+ usize::from($field.is_some()))*)?;
                $(match $field {
                    Some(value) => to.serialize_field(stringify!($field), value)?,
                    None => to.skip_field(stringify!($field))?,
                })*
                to.end()
            }
        }

        impl<'de> Deserialize<'de> for Ledger {
            fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
                from.deserialize_struct("Ledger", &[$(stringify!($field)),*], Reader)
            }
        }

        impl<'de> Visitor<'de> for Reader {
            type Value = Ledger;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("struct Ledger")
            }

            fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Ledger, A::Error> {
                $(let mut $field = None;)*
                while let Some(key) = map.next_key::<String>()? {
                    match key.as_str() {
                        $(stringify!($field) => if $field.replace(map.next_value()?).is_some() {
                            return Err(Error::duplicate_field(stringify!($field)));
                        })*
                        _ => { map.next_value::<IgnoredAny>()?; }
                    }
                }
                $(let $field = layout!($read $field);)*
                Ok($build)
            }
        }
    };
    (required $field:ident) => { $field.ok_or_else(|| Error::missing_field(stringify!($field)))? };
    (optional $field:ident) => { $field.unwrap_or_default() };
}

struct Reader;

// Add a new field to `Ledger::look` too, which visits the state for its digest. Derived fields
// start empty, and the `snapshot` module rebuilds them.
layout! {
    ledger:
    required index = &ledger.index;
    required term = &ledger.term;
    required time = &ledger.time;
    required wall = &ledger.wall;
    optional rewind = &ledger.rewind, unless rewind.is_none();
    required generation = ledger.routing.generation();
    optional ruleset = &ledger.ruleset;
    optional config = ledger.settings.config();
    required config_version = ledger.settings.config_version();
    optional configs = ledger.settings.configs(), unless configs.is_empty();
    optional removed = ledger.settings.removed(), unless removed.is_empty();
    optional unproven = ledger.settings.unproven(), unless unproven.is_empty();
    optional members = ledger.members.members(), unless members.is_empty();
    optional tokens = ledger.access.tokens(), unless tokens.is_empty();
    optional events = ledger.events.events(), unless events.is_empty();
    optional asks = ledger.approvals.asks(), unless asks.is_empty();
    optional drills = ledger.drills.drills(), unless drills.kept.is_empty();
    optional evacuations = ledger.evacuations.evacuations(), unless evacuations.is_empty();
    optional standby = ledger.standby.records(), unless standby.is_empty();
    optional peaks = ledger.standby.peaks(), unless peaks.is_empty();
    optional months = ledger.outages.months(), unless months.is_empty();
    optional outages = ledger.outages.records(), unless outages.is_empty();
    optional faults = ledger.outages.faults(), unless faults.is_empty();
    optional shifts = ledger.shifts.shifts(), unless shifts.kept.is_empty();
    optional alarms = ledger.alarms.alarms(), unless alarms.is_empty();
    optional freeze_windows = ledger.freezes.freeze_windows(), unless freeze_windows.is_empty();
    optional drains = ledger.freezes.drains(), unless drains.is_empty();
    optional work = ledger.freezes.work(), unless work.is_empty();
    optional logins = ledger.access.logins(), unless logins.is_empty();
    optional logouts = ledger.access.logouts(), unless logouts.is_empty();
    required revision = ledger.routing.revision();
    required routes = ledger.routing.routes();
    required groups = ledger.groups.all();
    required observers = ledger.votes.observers();
    required questions = ledger.votes.questions();
    required switchovers = ledger.switchovers.switchovers();
    optional tenures = ledger.leases.tenures(), unless tenures.is_empty();
    optional unreturned = ledger.leases.unreturned(), unless unreturned.is_empty();
    required drained = ledger.freezes.drained();
    required flaps = ledger.votes.flaps();
    optional verdicts = ledger.votes.standing(), unless verdicts.is_empty();
    required serials = ledger.routing.serials();
    optional restores = ledger.routing.restores(), unless restores.is_empty();
    required settled = &ledger.settled;
    required audit = &ledger.audit;
    => Ledger {
        index, term, time, wall, rewind, ruleset, settled, audit,
        settings: SettingsStore::restore(
            config, config_version, configs, removed, unproven, Arc::default(), false, false,
            Arc::default(), Arc::default(),
        ),
        members: MemberStore::restore(members),
        routing: RouteStore::restore(generation, revision, routes, serials, restores),
        access: AccessStore::restore(tokens, logins, logouts),
        events: EventStore::restore(events),
        approvals: ApprovalStore::restore(asks),
        drills: DrillStore::restore(drills),
        shifts: ShiftStore::restore(shifts),
        evacuations: EvacuationStore::restore(evacuations),
        standby: StandbyStore::restore(standby, peaks),
        outages: OutageStore::restore(months, outages, faults),
        alarms: AlarmStore::restore(alarms),
        freezes: FreezeStore::restore(freeze_windows, drains, drained, work),
        votes: VoteStore::restore(observers, flaps, verdicts, questions, Vec::new()),
        switchovers: SwitchoverStore::restore(switchovers),
        leases: LeaseStore::restore(tenures, unreturned),
        groups: GroupStore::restore(groups),
        next_timer: None,
        applying_node: Default::default(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unknown_fields_are_ignored_and_missing_or_duplicate_ones_rejected() {
        let text = String::from_utf8(Ledger::default().to_bytes()).expect("JSON");
        let read = |with| Ledger::from_bytes(text.replace(r#""revision":0,"#, with).as_bytes());
        assert_eq!(read(r#""revision":0,"newer":[{}],"#), Ok(Ledger::default()));
        for (with, why) in [("", "missing"), (r#""revision":0,"revision":0,"#, "duplicate")] {
            let error = read(with).expect_err(why).to_string();
            assert!(error.contains(&format!("{why} field `revision`")), "{error}");
        }
    }
}
