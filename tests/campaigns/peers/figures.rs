//! Computes statistics from the clients' requests.

/// Nanoseconds per millisecond.
const MS: u64 = 1_000_000;
/// A plane counts as reached throughout any gap between its responses that is no longer than this.
const PAUSE: u64 = 100 * MS;
/// A client that gets no response for longer than this counts as without service.
const LATE: u64 = 250 * MS;

/// A client's request. Times are nanoseconds on one shared clock.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Request {
    pub(crate) client: usize,
    pub(crate) asked: u64,
    /// The time of the response and the plane that sent it, or `None` if no good response arrived
    /// in time.
    pub(crate) answer: Option<(u64, usize)>,
}

/// The client statistics of one round.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Figures {
    /// The number of responses from the plane that was not active at the start.
    pub(crate) elsewhere: u64,
    /// The time in which both planes were reached at once, in milliseconds.
    pub(crate) both_ms: u64,
    /// The time without service of the worst-off and of the best-off client.
    pub(crate) worst_ms: u64,
    pub(crate) best_ms: u64,
    pub(crate) requests: u64,
    pub(crate) failed: u64,
    /// The longest gap between the requests of a client. It should be 10 ms, and more means that
    /// the machine was overloaded.
    pub(crate) idle_ms: u64,
}

/// Computes the statistics of the requests that were sent from `began` to `ended`. All clients were
/// on plane `active` before.
pub(crate) fn judge(requests: &[Request], began: u64, ended: u64, active: usize) -> Figures {
    let within: Vec<Request> = requests
        .iter()
        .filter(|request| (began..ended).contains(&request.asked))
        .copied()
        .collect();
    let count = |what: &dyn Fn(&Request) -> bool| {
        u64::try_from(within.iter().filter(|request| what(request)).count()).unwrap_or(u64::MAX)
    };
    let clients = within.iter().map(|request| request.client).max().map_or(0, |last| last + 1);
    let unserved = (0..clients).map(|client| {
        let of = within.iter().filter(|request| request.client == client);
        without_service(&times(of), began, ended)
    });
    let unserved: Vec<u64> = unserved.collect();
    let idle = (0..clients).map(|client| {
        let of = within.iter().filter(|request| request.client == client);
        let mut asked: Vec<u64> = of.map(|request| request.asked).chain([began, ended]).collect();
        asked.sort_unstable();
        asked.windows(2).map(|two| two[1] - two[0]).max().unwrap_or(0) / MS
    });
    let of_plane = |plane: usize| {
        let of = |request: &&Request| request.answer.is_some_and(|(_, from)| from == plane);
        stays(&times(within.iter().filter(of)))
    };
    Figures {
        elsewhere: count(&|request| request.answer.is_some_and(|(_, plane)| plane != active)),
        both_ms: together(&of_plane(0), &of_plane(1)),
        worst_ms: unserved.iter().copied().max().unwrap_or(0),
        best_ms: unserved.iter().copied().min().unwrap_or(0),
        requests: count(&|_| true),
        failed: count(&|request| request.answer.is_none()),
        idle_ms: idle.max().unwrap_or(0),
    }
}

/// Returns the sorted response times of these requests.
fn times<'a>(requests: impl Iterator<Item = &'a Request>) -> Vec<u64> {
    let mut times: Vec<u64> =
        requests.filter_map(|request| request.answer.map(|(at, _)| at)).collect();
    times.sort_unstable();
    times
}

/// Merges response times that are at most `PAUSE` apart into intervals.
fn stays(times: &[u64]) -> Vec<(u64, u64)> {
    let mut stays: Vec<(u64, u64)> = Vec::new();
    for at in times {
        match stays.last_mut() {
            Some((_, last)) if at - *last <= PAUSE => *last = *at,
            _ => stays.push((*at, *at)),
        }
    }
    stays
}

/// Returns the overlap of two lists of intervals, in milliseconds. A single response inside an
/// interval of the other list counts as one millisecond.
fn together(one: &[(u64, u64)], other: &[(u64, u64)]) -> u64 {
    let shared = |a: &(u64, u64), b: &(u64, u64)| {
        let (from, to) = (a.0.max(b.0), a.1.min(b.1));
        if from > to { 0 } else { ((to - from).div_ceil(MS)).max(1) }
    };
    one.iter().flat_map(|a| other.iter().map(move |b| shared(a, b))).sum()
}

fn without_service(times: &[u64], began: u64, ended: u64) -> u64 {
    let edges = [&[began], times, &[ended]].concat();
    let pauses = edges.windows(2).map(|two| two[1].saturating_sub(two[0]));
    pauses.filter(|pause| *pause > LATE).sum::<u64>() / MS
}
