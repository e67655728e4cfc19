//! A linearizability checker. It searches for an order of all recorded operations that explains
//! their responses, and in which each operation takes effect between its call and its response.
//!
//! The search is depth-first over (completed operations, state), as in Wing and Gong ("Testing and
//! verifying concurrent objects", 1993), and skips visited pairs, as in Lowe ("Testing for
//! linearizability", 2017). An operation with an unknown outcome may take effect at any later time,
//! or never. The cluster's own decisions, which no client requested, are steps of the model that
//! may happen at any time.

use std::collections::BTreeSet;

/// The sequential specification of the object under test.
pub(crate) trait Model {
    type State: Clone + Ord;
    /// A request together with its response.
    type Op;

    /// Returns the state after the operation, or `None` if the response is impossible in `state`.
    fn step(&self, state: &Self::State, op: &Self::Op) -> Option<Self::State>;

    /// Returns the states that the object can reach in one step without a request.
    fn by_itself(&self, state: &Self::State) -> Vec<Self::State>;
}

/// An operation with the times of its call and response. All operations use the same clock.
#[derive(Clone, Debug)]
pub(crate) struct Timed<O> {
    /// The time at which the request was sent.
    pub(crate) call: u64,
    /// The time at which the response arrived, or `None` if it never did.
    pub(crate) answer: Option<u64>,
    /// The request and its response.
    pub(crate) op: O,
    /// A description for error messages.
    pub(crate) words: String,
}

/// Maximum number of search states to visit. If a history allows so many orders that the search
/// exceeds this limit, the check fails as undecided.
const MAX_SEARCH_STATES: usize = 2_000_000;

/// A bit set of the operations that are already linearized.
type Done = Vec<u64>;

fn has(done: &Done, at: usize) -> bool {
    done[at / 64] >> (at % 64) & 1 == 1
}

fn with(done: &Done, at: usize) -> Done {
    let mut more = done.clone();
    more[at / 64] |= 1 << (at % 64);
    more
}

/// The deepest point that the search reached, for the error message.
struct Farthest {
    count: usize,
    stuck: Vec<usize>,
}

/// Checks that `history` is linearizable from the state `first`. The error lists the operations at
/// which the search got stuck.
pub(crate) fn check<M: Model>(
    model: &M,
    first: M::State,
    history: &[Timed<M::Op>],
) -> Result<(), String> {
    let mut order: Vec<&Timed<M::Op>> = history.iter().collect();
    order.sort_by_key(|timed| timed.call);
    let none: Done = vec![0; order.len() / 64 + 1];
    let mut seen: BTreeSet<(Done, M::State)> = BTreeSet::new();
    let mut open = vec![(none, first)];
    let mut farthest = Farthest { count: 0, stuck: Vec::new() };
    while let Some((done, state)) = open.pop() {
        let left = |at: &usize| !has(&done, *at);
        if (0..order.len()).filter(left).all(|at| order[at].answer.is_none()) {
            return Ok(());
        }
        if !seen.insert((done.clone(), state.clone())) {
            continue;
        }
        if seen.len() > MAX_SEARCH_STATES {
            return Err(format!("undecided: no order was found among {MAX_SEARCH_STATES} places"));
        }
        let next = may_be_next(&order, &done);
        let count = (0..order.len()).filter(|at| has(&done, *at)).count();
        if count >= farthest.count {
            farthest = Farthest { count, stuck: next.clone() };
        }
        open.extend(model.by_itself(&state).into_iter().map(|state| (done.clone(), state)));
        // Push the earliest operation last, so that it is tried first.
        for at in next.into_iter().rev() {
            if let Some(state) = model.step(&state, &order[at].op) {
                open.push((with(&done, at), state));
            }
        }
    }
    let stuck: Vec<String> = farthest
        .stuck
        .iter()
        .map(|at| format!("{} [{}..{:?}]", order[*at].words, order[*at].call, order[*at].answer))
        .collect();
    Err(format!(
        "no order fits: after {} of {} operations none of these can be next:\n    {}",
        farthest.count,
        order.len(),
        stuck.join("\n    ")
    ))
}

/// Returns the remaining operations that may come next: those called before any remaining operation
/// had its response.
fn may_be_next<O>(order: &[&Timed<O>], done: &Done) -> Vec<usize> {
    let mut next = Vec::new();
    let mut first_answer = u64::MAX;
    for (at, timed) in order.iter().enumerate().filter(|(at, _)| !has(done, *at)) {
        if timed.call > first_answer {
            break;
        }
        next.push(at);
        first_answer = first_answer.min(timed.answer.unwrap_or(u64::MAX));
    }
    next
}
