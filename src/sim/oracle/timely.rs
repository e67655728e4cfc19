//! Oracle for the late side of every documented wait: what Biplane owes, it does in time.
//!
//! A *duty* arises from the true state of the world, such as users on a dead plane that nothing
//! holds there. It must end within its time. That time begins again with each action and each new
//! leader, and no duty arises while a fault may keep the controllers from deciding.

mod alarms;
mod moves;
mod steps;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use biplane_kernel::controller::View;
use biplane_kernel::ledger::{Group, GroupState, Ledger};
use biplane_kernel::switchover::{State, Switchover};
use biplane_model::{GroupName, LedgerTime, Route, whole_ms};

use super::review::{Failures, switchovers_of, time_to_decide, time_to_move};
use super::{Book, Finding, Oracle, Review};
use crate::action::Outsider;
use crate::cluster::PLANES;
use crate::queue::{MS, Micros};
use crate::troubles::{Trouble, Troubles};
use crate::workload::{ALL, GROUP};

/// A state that Biplane must end.
#[derive(Debug)]
struct Duty {
    what: String,
    /// The documented wait, during which the state is usual.
    wait: Duration,
    /// The time that Biplane may need after that.
    within: Duration,
}

/// The duties at one time.
#[derive(Debug, Default)]
struct Duties(Vec<Duty>);

impl Duties {
    fn add(&mut self, within: Duration, what: String) {
        self.add_after(Duration::ZERO, within, what);
    }

    fn add_after(&mut self, wait: Duration, within: Duration, what: String) {
        self.0.push(Duty { what, wait, within });
    }
}

#[derive(Clone, Debug, Default)]
pub(super) struct Timely {
    /// When each open duty arose.
    open: BTreeMap<String, Micros>,
    newest: Arc<Ledger>,
    published_at: Micros,
    /// When the last action, election or fault of the controllers was over.
    undisturbed_since: Micros,
    failures: Failures,
}

/// One group under review.
struct Subject<'a> {
    review: &'a Review<'a>,
    book: &'a Book,
    troubles: &'a Troubles,
    failures: &'a Failures,
    ledger: &'a Ledger,
    /// The ledger time that an entry would have now. A kernel that forgets to log one is late too.
    now: LedgerTime,
    name: &'a GroupName,
    settings: &'a Group,
    state: &'a GroupState,
    route: &'a Route,
    /// The index of the route's plane.
    active: usize,
}

impl Subject<'_> {
    fn is_dead(&self, plane: usize) -> bool {
        self.review.planes.bad(self.name, plane).any(|(_, is_bad)| is_bad)
    }

    fn is_healthy(&self, plane: usize) -> bool {
        self.review.planes.serves(self.name, plane)
    }

    fn has_users(&self, plane: usize) -> bool {
        plane == self.active || self.route.share > 0
    }

    fn is_excluded(&self, plane: usize) -> bool {
        self.ledger.drained().contains_key(PLANES[plane])
    }

    /// Returns whether a switchover runs, or waits for a person.
    fn is_switching(&self) -> bool {
        self.switchovers().next().is_some_and(|it| !it.state.ended() || it.state == State::Stuck)
    }

    /// Returns whether the reports of all gateways reach the controllers.
    fn has_gateways(&self) -> bool {
        let is_silent =
            |it| matches!(it, Trouble::GatewayDown | Trouble::Outside(Outsider::Gateway));
        !self.troubles.any(is_silent)
    }

    /// Returns whether gateways must see that a healthy plane with all users fails a third of them.
    fn fails_users_plainly(&self) -> bool {
        self.name.as_str() == GROUP
            && self.book.service.last().is_some_and(|it| it.of(self.active).failing >= ALL / 3)
            && self.is_healthy(self.active)
            && self.has_gateways()
            && self.route.share == 0
            && self.review.planes.partial.is_plain(self.active)
            && !self.troubles.any(|it| matches!(it, Trouble::GatewayPath(..) | Trouble::WallClock))
    }

    fn fails_writes_plainly(&self) -> bool {
        let level = self.book.service.last().map(|it| it.of(self.active));
        self.fails_users_plainly()
            && level.is_some_and(|it| it.failing_writes >= ALL / 10 && it.failing < ALL)
    }

    fn switchovers(&self) -> impl Iterator<Item = &Switchover> {
        switchovers_of(self.ledger, self.name)
    }

    fn time_to_decide(&self) -> Duration {
        time_to_decide(self.ledger, self.review.round_trip)
    }

    fn time_to_move(&self) -> Duration {
        time_to_move(self.ledger, self.name, self.review.round_trip)
    }
}

impl Timely {
    fn duties(&self, book: &Book, review: &Review<'_>) -> Option<Duties> {
        let (ledger, troubles, failures) = (review.ledger, &book.troubles, &self.failures);
        let config = ledger.config()?;
        let idle = review.at - self.published_at.max(self.undisturbed_since);
        let now = ledger.time() + Duration::from_micros(idle);
        let mut duties = Duties::default();
        alarms::of_cluster(review, troubles, &mut duties);
        for (name, settings) in
            config.groups.iter().filter(|_| !troubles.any(Trouble::hides_health))
        {
            let (state, route) = ledger.groups().get(name).zip(ledger.routes().get(name))?;
            let active = config.plane_index(&route.plane)?;
            let group = Subject {
                review,
                book,
                troubles,
                failures,
                ledger,
                now,
                name,
                settings,
                state,
                route,
                active,
            };
            group.owed_moves(&mut duties);
            group.owed_steps(&mut duties);
            group.owed_alarms(&mut duties);
        }
        Some(duties)
    }
}

impl Oracle for Timely {
    fn name(&self) -> &'static str {
        "timely"
    }

    fn published(&mut self, _book: &Book, at: Micros, _node: usize, view: &View) -> Finding {
        if view.ledger.index() > self.newest.index() {
            if view.ledger.term() != self.newest.term() {
                self.undisturbed_since = at;
            }
            self.failures.note(&self.newest, &view.ledger);
            (self.newest, self.published_at) = (Arc::clone(&view.ledger), at);
        }
        Ok(())
    }

    fn restored(&mut self, _lost: &Ledger, _restored: &Ledger) -> Finding {
        self.newest = Arc::default();
        Ok(())
    }

    fn reviewed(&mut self, book: &Book, review: &Review<'_>) -> Finding {
        let known = std::mem::take(&mut self.open);
        if book.troubles.any(Trouble::hinders_decisions) {
            self.undisturbed_since = review.at;
            return Ok(());
        }
        self.undisturbed_since = self.undisturbed_since.max(book.acted_at);
        for Duty { what, wait, within } in self.duties(book, review).unwrap_or_default().0 {
            let arose =
                known.get(&what).map_or(review.at, |arose| (*arose).max(self.undisturbed_since));
            let due = arose + whole_ms(wait) * MS;
            if due + whole_ms(within) * MS < review.at {
                return Err(format!("for {} s, {what}", (wait + within).as_secs()));
            }
            self.open.insert(what, arose);
        }
        Ok(())
    }
}
