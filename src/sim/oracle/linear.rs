//! Linearizability checker for the history of one group. It searches for an order in which each
//! operation takes effect at one instant between its request and its response.
//!
//! It follows Wing and Gong ("Testing and verifying concurrent objects", 1993) and Lowe ("Testing
//! for linearizability", 2017): pending operations are ordered only when a response forces it, and
//! no search state is visited twice.

use std::collections::BTreeSet;

use biplane_model::SwitchoverId;

use crate::queue::Micros;

/// The state of a group that clients can read: the counter of its epoch (0 before the group
/// exists), the index of its plane, and whether it is frozen.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ObservedGroup {
    pub(super) epoch: u64,
    pub(super) plane: usize,
    pub(super) frozen: bool,
}

/// The sequential model of a group.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Model {
    shown: ObservedGroup,
    /// The switchover in flight, which blocks others.
    moving: Option<SwitchoverId>,
    /// Whether the group is exclusive. If so, its routes may skip epochs, and a forced switchover
    /// may replace the one in flight, or target the current plane to activate it again after a
    /// fence.
    exclusive: bool,
}

/// The target of a switchover of a group with a split, which may go to the route's own plane too.
pub(super) const EITHER_PLANE: usize = usize::MAX;

/// An operation on a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum GroupOperation {
    /// A read that returned this state.
    Read(ObservedGroup),
    /// A freeze (`true`) or a thaw (`false`).
    Freeze(bool),
    /// A switchover to plane `to` begins while the group is at epoch `base`.
    Begin { id: SwitchoverId, base: u64, to: usize, forced: bool },
    /// The route changes to this epoch and plane.
    Route { epoch: u64, plane: usize },
    /// The switchover stops blocking others.
    Free(SwitchoverId),
}

impl Model {
    /// Returns the state after the operation, or `None` if the operation is not possible in this
    /// state.
    fn after(mut self, deed: GroupOperation) -> Option<Self> {
        let fits = match deed {
            GroupOperation::Read(shown) => shown == self.shown,
            GroupOperation::Freeze(_) => self.shown.epoch > 0,
            GroupOperation::Begin { base, to, forced, .. } => {
                let other = self.moving.is_none() && self.shown.plane != to;
                self.shown.epoch == base && (other || (forced && self.exclusive))
            }
            GroupOperation::Route { epoch, .. } if self.exclusive => self.shown.epoch < epoch,
            GroupOperation::Route { epoch, .. } => self.shown.epoch + 1 == epoch,
            GroupOperation::Free(id) if self.moving != Some(id) => {
                return self.exclusive.then_some(self);
            }
            GroupOperation::Free(_) => true,
        };
        match deed {
            GroupOperation::Read(_) => {}
            GroupOperation::Freeze(on) => self.shown.frozen = on,
            GroupOperation::Begin { id, .. } => self.moving = Some(id),
            GroupOperation::Route { epoch, plane } => {
                (self.shown.epoch, self.shown.plane) = (epoch, plane)
            }
            GroupOperation::Free(_) => self.moving = None,
        }
        fits.then_some(self)
    }
}

impl GroupOperation {
    /// Returns whether the operation can never apply again, because the model's epoch is already
    /// too high.
    const fn is_missed(self, model: &Model) -> bool {
        let now = model.shown.epoch;
        match self {
            Self::Read(ObservedGroup { epoch, .. }) | Self::Begin { base: epoch, .. } => {
                epoch < now
            }
            Self::Route { epoch, .. } => epoch <= now,
            Self::Freeze(_) | Self::Free(_) => false,
        }
    }
}

/// An operation, and the interval in which it may have taken effect.
#[derive(Clone, Debug)]
pub(super) struct Span {
    pub(super) deed: GroupOperation,
    /// The earliest time.
    pub(super) from: Micros,
    /// The latest time. With `None`, the operation may take effect at any later time, or never.
    pub(super) until: Option<Micros>,
    /// The origin of the operation, for error messages.
    pub(super) origin: String,
}

/// The beginning of a candidate order: the model that results from it, and the pending operations
/// that it already contains.
type SearchState = (Model, BTreeSet<usize>);

/// Maximum number of states that one search visits.
const MAX_SEARCH_STATES: usize = 1_000_000;

/// The result of a search.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum SearchResult {
    /// A valid order exists.
    Fits,
    /// No valid order exists. Holds the index of the operation that fits nowhere.
    Nowhere(usize),
    /// The search reached its limit of states.
    TooMany,
}

/// Searches for a valid order of `spans`.
pub(super) fn search(spans: &[Span], exclusive: bool) -> SearchResult {
    search_within(spans, exclusive, MAX_SEARCH_STATES)
}

fn search_within(spans: &[Span], exclusive: bool, most: usize) -> SearchResult {
    // Each event is (time, is an end, index). At equal times, starts sort before ends, so the two
    // operations count as concurrent.
    let mut events: Vec<(Micros, bool, usize)> = Vec::new();
    for (place, span) in spans.iter().enumerate() {
        events.push((span.from, false, place));
        events.extend(span.until.map(|until| (until.max(span.from), true, place)));
    }
    events.sort();
    let mut situations =
        BTreeSet::from([(Model { exclusive, ..Model::default() }, BTreeSet::new())]);
    let mut under_way: BTreeSet<usize> = BTreeSet::new();
    let mut visited = 0;
    for (_, ends, place) in events {
        if !ends {
            under_way.insert(place);
            if matches!(spans[place].deed, GroupOperation::Read(_) | GroupOperation::Free(_)) {
                let idle = |s| apply_no_ops(spans, &under_way, s);
                situations = situations.into_iter().map(idle).collect();
            }
            continue;
        }
        let Some(found) = states_after(spans, &under_way, place, situations, (&mut visited, most))
        else {
            return SearchResult::TooMany;
        };
        situations = found;
        if situations.is_empty() {
            return SearchResult::Nowhere(place);
        }
        under_way.remove(&place);
        situations = situations
            .into_iter()
            .map(|(model, mut done)| {
                done.remove(&place);
                (model, done)
            })
            .collect();
    }
    SearchResult::Fits
}

/// Applies every pending operation that is possible here and leaves the model unchanged: reads, and
/// pairs of a `Begin` and its `Free`.
fn apply_no_ops(
    spans: &[Span],
    under_way: &BTreeSet<usize>,
    situation: SearchState,
) -> SearchState {
    let (model, mut done) = situation;
    for place in under_way {
        let deed = spans[*place].deed;
        if done.contains(place)
            || matches!(deed, GroupOperation::Freeze(_) | GroupOperation::Route { .. })
        {
            continue;
        }
        let Some(after) = model.after(deed) else { continue };
        match deed {
            GroupOperation::Read(_) => {
                done.insert(*place);
            }
            GroupOperation::Begin { id, .. } => {
                let frees = |end: &&usize| spans[**end].deed == GroupOperation::Free(id);
                let end = under_way.difference(&done).find(frees).copied();
                if let Some(end) = end
                    && after.after(GroupOperation::Free(id)) == Some(model)
                {
                    done.extend([*place, end]);
                }
            }
            GroupOperation::Freeze(_) | GroupOperation::Route { .. } | GroupOperation::Free(_) => {}
        }
    }
    (model, done)
}

/// Returns the states in which operation `wanted` has been applied. Each branch of the search stops
/// as soon as it has applied `wanted`. Returns `None` if the search reaches its limit.
fn states_after(
    spans: &[Span],
    under_way: &BTreeSet<usize>,
    wanted: usize,
    from: BTreeSet<SearchState>,
    (visited, most): (&mut usize, usize),
) -> Option<BTreeSet<SearchState>> {
    let mut found = BTreeSet::new();
    let mut seen: BTreeSet<SearchState> = BTreeSet::new();
    let mut next: Vec<SearchState> = from.into_iter().collect();
    while let Some(situation) = next.pop() {
        if situation.1.contains(&wanted) {
            found.insert(situation);
            continue;
        }
        if !seen.insert(situation.clone()) {
            continue;
        }
        if *visited == most {
            return None;
        }
        *visited += 1;
        let (model, done) = situation;
        // Among equal operations, try only the one with the earliest deadline. Any other valid
        // order stays valid when the two are swapped.
        let mut tried: Vec<GroupOperation> = Vec::new();
        let mut rest: Vec<usize> = under_way.difference(&done).copied().collect();
        rest.sort_by_key(|place| spans[*place].until.unwrap_or(Micros::MAX));
        for place in &rest {
            let Span { deed, until, .. } = &spans[*place];
            let deed = *deed;
            if matches!(deed, GroupOperation::Read(_)) {
                continue;
            }
            let Some(after) = model.after(deed) else { continue };
            // A `Free` that changes nothing here may unblock the group later, so defer it until its
            // deadline. That loses no valid order, because an unblocked group allows every
            // operation that a blocked one does.
            if matches!(deed, GroupOperation::Free(_)) && after == model && *place != wanted {
                continue;
            }
            // Skip an operation without a deadline if it changes nothing.
            if (until.is_none() && after == model) || tried.contains(&deed) {
                continue;
            }
            tried.push(deed);
            let mut done = done.clone();
            done.insert(*place);
            let (after, done) = apply_no_ops(spans, under_way, (after, done));
            // Prune the branch if a required operation has become impossible.
            let missed = |place: &&usize| {
                let Span { deed, until, .. } = &spans[**place];
                until.is_some() && deed.is_missed(&after)
            };
            if under_way.difference(&done).find(missed).is_none() {
                next.push((after, done));
            }
        }
    }
    Some(found)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn span(deed: GroupOperation, from: Micros, until: Micros) -> Span {
        let until = (until > 0).then_some(until);
        Span { deed, from, until, origin: "somebody".to_owned() }
    }

    const fn id(index: u64) -> SwitchoverId {
        SwitchoverId { index, nth: 0 }
    }

    fn read(epoch: u64, plane: usize, frozen: bool, from: Micros, until: Micros) -> Span {
        span(GroupOperation::Read(ObservedGroup { epoch, plane, frozen }), from, until)
    }

    /// Returns the history of a group that exists at epoch 1 from time 5 on, followed by `more`.
    fn group(more: &[Span]) -> Vec<Span> {
        let mut spans = vec![span(GroupOperation::Route { epoch: 1, plane: 0 }, 0, 5)];
        spans.extend_from_slice(more);
        spans
    }

    #[test]
    fn rejects_stale_read_and_accepts_concurrent_read() {
        let freeze = span(GroupOperation::Freeze(true), 10, 20);
        let stale = group(&[freeze.clone(), read(1, 0, false, 21, 30)]);
        assert_eq!(search(&stale, false), SearchResult::Nowhere(2));
        let beside = group(&[freeze, read(1, 0, false, 19, 30), read(1, 0, true, 31, 40)]);
        assert_eq!(search(&beside, false), SearchResult::Fits);
    }

    #[test]
    fn rejects_read_older_than_an_earlier_read() {
        let freeze = span(GroupOperation::Freeze(true), 10, 100);
        let reads = [read(1, 0, true, 20, 30), read(1, 0, false, 40, 50)];
        assert_eq!(search(&group(&[freeze.clone(), reads[0].clone()]), false), SearchResult::Fits);
        let both = group(&[freeze, reads[0].clone(), reads[1].clone()]);
        assert_eq!(search(&both, false), SearchResult::Nowhere(3));
    }

    #[test]
    fn search_stops_exactly_at_its_state_limit() {
        // Any of these freezes and thaws may precede the impossible read, which makes many states.
        let freeze =
            |number: usize| span(GroupOperation::Freeze(number.is_multiple_of(2)), 10, 100);
        let mut spans = group(&(0..12).map(freeze).collect::<Vec<_>>());
        spans.push(read(9, 0, false, 20, 30));
        let enough = (1..MAX_SEARCH_STATES)
            .find(|most| search_within(&spans, false, *most) != SearchResult::TooMany);
        let enough = enough.expect("twelve freezes have few orders");
        assert!(enough > 1 << 6, "{enough}");
        assert_eq!(search_within(&spans, false, enough), SearchResult::Nowhere(13));
        assert_eq!(search_within(&spans, false, enough - 1), SearchResult::TooMany);
    }

    #[test]
    fn detects_lost_switchover() {
        let begin =
            span(GroupOperation::Begin { id: id(7), base: 1, to: 1, forced: false }, 10, 20);
        let route = span(GroupOperation::Route { epoch: 2, plane: 1 }, 15, 30);
        let lost = group(&[begin.clone(), route.clone(), read(1, 0, false, 40, 50)]);
        assert_eq!(search(&lost, false), SearchResult::Nowhere(3));
        let kept = group(&[begin, route, read(2, 1, false, 40, 50)]);
        assert_eq!(search(&kept, false), SearchResult::Fits);
    }

    #[test]
    fn detects_two_switchovers_in_flight_from_one_epoch() {
        let first =
            span(GroupOperation::Begin { id: id(7), base: 1, to: 1, forced: false }, 10, 20);
        let second =
            span(GroupOperation::Begin { id: id(8), base: 1, to: 1, forced: false }, 12, 22);
        assert_eq!(
            search(&group(&[first.clone(), second.clone()]), false),
            SearchResult::Nowhere(2)
        );
        let ended = span(GroupOperation::Free(id(7)), 11, 21);
        assert_eq!(
            search(&group(&[first, second, ended]), false),
            SearchResult::Fits,
            "the first was given up"
        );
    }

    #[test]
    fn overlapping_forced_switchovers_need_few_search_states() {
        // All of them overlap, so a naive search would visit 2^20 subsets.
        let forced = |index| {
            let begin = GroupOperation::Begin { id: id(index), base: 1, to: 1, forced: true };
            [span(begin, 10, 100 + index), span(GroupOperation::Free(id(index)), 10, 101 + index)]
        };
        let mut spans = group(&(0..20).flat_map(forced).collect::<Vec<_>>());
        spans.push(span(GroupOperation::Freeze(true), 10, 90));
        spans.push(read(1, 0, true, 20, 30));
        assert_eq!(search_within(&spans, true, 100), SearchResult::Fits);
    }

    #[test]
    fn unanswered_write_takes_effect_at_most_once() {
        let open = span(GroupOperation::Freeze(true), 10, 0);
        let never = [read(1, 0, false, 20, 30), read(1, 0, false, 900, 910)];
        let late = [read(1, 0, false, 20, 30), read(1, 0, true, 900, 910)];
        let whole = |reads: &[Span]| {
            let mut spans = group(std::slice::from_ref(&open));
            spans.extend_from_slice(reads);
            spans
        };
        assert_eq!(search(&whole(&never), false), SearchResult::Fits);
        assert_eq!(search(&whole(&late), false), SearchResult::Fits);
        let mut twice = late.to_vec();
        twice.push(span(GroupOperation::Freeze(false), 920, 930));
        twice.push(read(1, 0, true, 940, 950));
        assert_eq!(search(&whole(&twice), false), SearchResult::Nowhere(5));
    }
}
