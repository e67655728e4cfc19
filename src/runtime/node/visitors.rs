//! Records recent users of this controller's API, with their certificate or token.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use biplane_api::Visit;
use biplane_kernel::controller::limits::LOGINS_REPORTED;
use biplane_kernel::rotation::PartyKind;
use biplane_model::Moment;

use crate::limits::VISITOR_LIFE;

type Last = BTreeMap<(PartyKind, String), (Moment, Visit)>;

/// The last visit of each party, held in memory only.
#[derive(Debug, Default)]
pub(crate) struct Visitors(Mutex<Last>);

impl Visitors {
    /// Records a visit. If the table is full, the party with the oldest visit is evicted.
    pub(crate) fn note(&self, now: Moment, mut visit: Visit) {
        let mut last = self.lock();
        let key = (visit.party.kind, visit.party.name.clone());
        visit.outdated = visit.outdated.or_else(|| last.get(&key)?.1.outdated);
        last.insert(key, (now, visit));
        if last.len() > LOGINS_REPORTED
            && let Some(oldest) = last.iter().min_by_key(|(_, (at, _))| *at).map(|it| it.0.clone())
        {
            last.remove(&oldest);
        }
    }

    /// Returns each unexpired visit with its age.
    pub(crate) fn recent(&self, now: Moment) -> Vec<(Duration, Visit)> {
        let mut last = self.lock();
        last.retain(|_, (at, _)| now.since(*at) <= VISITOR_LIFE);
        last.values().map(|(at, visit)| (now.since(*at), visit.clone())).collect()
    }

    fn lock(&self) -> MutexGuard<'_, Last> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use biplane_kernel::rotation::Party;
    use biplane_model::PrincipalName;

    use super::*;

    #[test]
    fn oldest_visitor_is_evicted_and_visits_expire() {
        let visitors = Visitors::default();
        let mut now = Moment::default();
        for number in 0..=LOGINS_REPORTED {
            now = now + Duration::from_secs(1);
            let party = Party::unheard(PartyKind::Client, &format!("c{number}"));
            visitors.note(
                now,
                Visit {
                    party,
                    login: PrincipalName::new("ann").unwrap(),
                    outdated: None,
                    alarm_from: None,
                },
            );
        }
        let recent = visitors.recent(now);
        assert_eq!(recent.len(), LOGINS_REPORTED);
        assert!(recent.iter().all(|(_, visit)| visit.party.name != "c0"));
        assert_eq!(visitors.recent(now + VISITOR_LIFE).len(), 1);
    }

    #[test]
    fn keep_alive_of_a_watch_does_not_change_whether_a_file_is_outdated() {
        let (visitors, now) = (Visitors::default(), Moment::default());
        let after = |outdated| {
            let party = Party::unheard(PartyKind::Gateway, "edge");
            let login = PrincipalName::new("edge").unwrap();
            visitors.note(now, Visit { party, login, outdated, alarm_from: None });
            visitors.recent(now)[0].1.outdated
        };
        let seen = [Some(true), None, Some(false), None].map(after);
        assert_eq!(seen, [true, true, false, false].map(Some));
    }
}
