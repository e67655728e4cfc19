//! The HTTP users of the group `shop`, and the faults that hit their requests while the health
//! checks pass (partial faults).

use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

use biplane_kernel::ledger::{ComparisonSettings, WhenSlow};
use biplane_model::bits::mix;
use biplane_model::labelled;

use super::queue::{MS, Micros};
use super::rng::Rng;

/// The group whose users are simulated.
pub const GROUP: &str = "shop";
/// Number of pages that users request.
const PAGES: u64 = 20;
/// The time for which a plane works on one request.
pub(crate) const SERVICE_TIME: Micros = 10 * MS;
/// Longest wait in a plane's queue. It is below the timeout of the health checks.
const QUEUE_MAX: Micros = 140 * MS;
/// The share of all requests, in parts per million.
pub const ALL: u64 = 1_000_000;

/// The keys of the group that act on what its users get.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct UserPolicy {
    pub max_errors: Option<u8>,
    pub when_slow: Option<WhenSlow>,
}

impl UserPolicy {
    /// Returns the settings of the plane comparison. With `when_slow` it learns in half a minute.
    pub(crate) fn comparison(self) -> ComparisonSettings {
        let usual = ComparisonSettings::default();
        match self.when_slow {
            Some(_) => ComparisonSettings { window: Duration::from_secs(2), learn: 10, ..usual },
            None => usual,
        }
    }
}

/// The users that send requests through the gateways.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Workload {
    /// Requests per second at each gateway.
    pub rate: u64,
    /// Number of clients. Each uses all gateways.
    pub clients: u64,
    /// The percentage of requests with an unsafe method, such as POST.
    pub writes: u8,
    /// Whether all clients are behind one proxy, so that gateways see one address.
    pub proxied: bool,
    /// The percentage of safe requests that gateways copy to the standby plane.
    pub mirror: u8,
}

impl Default for Workload {
    fn default() -> Self {
        Self { rate: 50, clients: 200, writes: 20, proxied: false, mirror: 0 }
    }
}

impl Workload {
    /// Draws a user's request.
    pub(crate) fn request(&self, rng: &mut Rng) -> HttpRequest {
        let (client, page) = (rng.below(self.clients), rng.below(PAGES));
        let is_safe = rng.below(100) >= u64::from(self.writes);
        // Behind a proxy, gateways leave the headers out of a request's fingerprint.
        let headers = if self.proxied { 0 } else { client };
        let fingerprint = mix((headers * PAGES + page) * 2 + u64::from(is_safe) + 1);
        let sender = Sender::User { client, page };
        let is_mirrored = is_safe && self.mirror > 0 && rng.below(100) < u64::from(self.mirror);
        let route = u32::try_from(page * 2 + u64::from(is_safe)).unwrap_or(0);
        HttpRequest {
            sender,
            address: self.address(client),
            is_safe,
            is_from_proxy: self.proxied,
            is_mirrored,
            route,
            fingerprint,
        }
    }

    /// Draws a request of the client that provokes errors.
    pub(crate) fn provocation(&self, rng: &mut Rng) -> HttpRequest {
        let address = self.address(self.clients);
        let (sender, fingerprint) = (Sender::Provoker, rng.draw());
        HttpRequest {
            sender,
            address,
            is_safe: true,
            is_from_proxy: self.proxied,
            is_mirrored: false,
            route: u32::MAX,
            fingerprint,
        }
    }

    fn address(&self, client: u64) -> IpAddr {
        let host = if self.proxied { 0 } else { u32::try_from(client).unwrap_or(0) };
        Ipv4Addr::from(u32::from(Ipv4Addr::new(198, 18, 0, 1)) + host).into()
    }
}

/// The origin of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Sender {
    User {
        client: u64,
        page: u64,
    },
    /// The client that provokes errors. It does not count as a user.
    Provoker,
}

/// One request that arrives at a gateway.
#[derive(Clone, Copy, Debug)]
pub(crate) struct HttpRequest {
    pub(crate) sender: Sender,
    pub(crate) address: IpAddr,
    pub(crate) is_safe: bool,
    pub(crate) is_from_proxy: bool,
    /// Whether it belongs to the sample that is copied to the standby plane.
    pub(crate) is_mirrored: bool,
    /// The page, for reads or for writes.
    pub(crate) route: u32,
    /// A hash of the method, URL and headers, which include the client's cookie.
    pub(crate) fingerprint: u64,
}

labelled! {
    /// The way in which a partial fault selects the requests that fail.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum Scope {
        /// Each attempt fails by chance, so a retry may pass.
        Requests = "requests",
        /// Every request for the first pages.
        Pages = "pages",
        /// Every request for the last pages.
        OtherPages = "other-pages",
        /// Every request of the first clients.
        Clients = "clients",
        /// Requests with an unsafe method, by chance.
        Writes = "writes",
    }
}

/// A change of what the users send, or of how a plane serves them. Zero ends a fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UserAction {
    /// A plane answers a percentage of the requests with a server error.
    Fail { plane: usize, scope: Scope, percent: u8 },
    /// A plane answers users later, and health checks as fast as before.
    Delay { plane: usize, by: Micros },
    /// The closer a plane's load is to this many requests a second, the longer its users and health
    /// checks wait.
    Capacity { plane: usize, rate: u64 },
    /// A plane answers a percentage of the pages with 404.
    Lose { plane: usize, percent: u8 },
    /// A plane fails all requests while it gets more than this many a second.
    Collapse { plane: usize, rate: u64 },
    /// The users send this percentage of their usual requests.
    Load { percent: u64 },
    /// One more client sends requests to each gateway that fail on these planes.
    Provoke { planes: [bool; 2], rate: u64 },
}

/// The partial faults and the load of one plane.
#[derive(Clone, Copy, Debug, Default)]
struct PlaneFaults {
    /// The failing percentage of each [`Scope`].
    failing: [u8; Scope::ALL.len()],
    delay: Micros,
    /// In requests per second, or 0 for no limit.
    capacity: u64,
    /// The load above which every request fails, or 0 for none.
    collapses_above: u64,
    /// The percentage of the pages that get 404.
    lost_pages: u8,
    /// The recent attempts per second.
    load: u64,
    is_provoked: bool,
}

impl PlaneFaults {
    fn percent(&self, scope: Scope) -> u64 {
        u64::from(self.failing[scope as usize])
    }

    fn page_fails(&self, page: u64) -> bool {
        page < PAGES * self.percent(Scope::Pages) / 100
            || PAGES - page <= PAGES * self.percent(Scope::OtherPages) / 100
    }

    fn failing_clients(&self, workload: &Workload) -> u64 {
        workload.clients * self.percent(Scope::Clients) / 100
    }
}

/// The partial faults of both planes, and the load on them.
#[derive(Clone, Debug)]
pub struct PartialFaults {
    planes: [PlaneFaults; 2],
    /// The percentage of their usual requests that users send.
    pub(crate) load: u64,
    /// The requests per second that the provoking client sends to each gateway.
    pub(crate) provocations: u64,
}

impl Default for PartialFaults {
    fn default() -> Self {
        Self { planes: Default::default(), load: 100, provocations: 0 }
    }
}

impl PartialFaults {
    /// Returns whether the users of a plane have any fault.
    pub(crate) fn any_on(&self, plane: usize) -> bool {
        let it = &self.planes[plane];
        !self.is_plain(plane)
            || it.failing != [0; Scope::ALL.len()]
            || it.delay > 0
            || it.capacity > 0
    }

    /// Returns whether a plane's errors are server errors that depend on no client and no load.
    pub(crate) fn is_plain(&self, plane: usize) -> bool {
        let it = &self.planes[plane];
        it.percent(Scope::Clients) == 0
            && it.lost_pages == 0
            && it.collapses_above == 0
            && !(it.is_provoked && self.provocations > 0)
            && self.load == 100
    }

    pub(crate) fn set(&mut self, action: UserAction) {
        match action {
            UserAction::Fail { plane, scope, percent } => {
                self.planes[plane].failing[scope as usize] = percent;
            }
            UserAction::Delay { plane, by } => self.planes[plane].delay = by,
            UserAction::Capacity { plane, rate } => self.planes[plane].capacity = rate,
            UserAction::Lose { plane, percent } => self.planes[plane].lost_pages = percent,
            UserAction::Collapse { plane, rate } => self.planes[plane].collapses_above = rate,
            UserAction::Load { percent } => self.load = percent,
            UserAction::Provoke { planes, rate } => {
                self.provocations = rate;
                self.planes.iter_mut().zip(planes).for_each(|(it, on)| it.is_provoked = on);
            }
        }
    }

    /// Moves a plane's load toward the rate of attempts that it just had.
    pub(crate) const fn carry(&mut self, plane: usize, rate: u64) {
        self.planes[plane].load = self.planes[plane].load.midpoint(rate);
    }

    /// Returns how long a request or a health check waits in a plane's queue now.
    pub(crate) fn queue(&self, plane: usize) -> Micros {
        self.queue_at(plane, self.planes[plane].load)
    }

    /// Returns the mean wait in an M/M/1 queue under this load.
    pub(crate) fn queue_at(&self, plane: usize, load: u64) -> Micros {
        match self.planes[plane].capacity {
            0 => 0,
            capacity => (SERVICE_TIME * load / capacity.saturating_sub(load).max(1)).min(QUEUE_MAX),
        }
    }

    /// Returns the delay that only users have on a plane.
    pub(crate) const fn delay(&self, plane: usize) -> Micros {
        self.planes[plane].delay
    }

    pub(crate) const fn collapses_at(&self, plane: usize, load: u64) -> bool {
        let most = self.planes[plane].collapses_above;
        most > 0 && load > most
    }

    /// Returns whether a plane answers a request with 404.
    pub(crate) fn lacks(&self, plane: usize, request: &HttpRequest) -> bool {
        matches!(request.sender, Sender::User { page, .. } if self.lacks_page(plane, page))
    }

    fn lacks_page(&self, plane: usize, page: u64) -> bool {
        page < PAGES * u64::from(self.planes[plane].lost_pages) / 100
    }

    /// Returns whether an attempt on a plane gets a server error.
    pub(crate) fn fails(
        &self,
        plane: usize,
        workload: &Workload,
        request: &HttpRequest,
        rng: &mut Rng,
    ) -> bool {
        let faults = &self.planes[plane];
        let mut by_chance = |scope| rng.below(100) < faults.percent(scope);
        let is_hit = match request.sender {
            Sender::User { client, page } => {
                faults.page_fails(page) || client < faults.failing_clients(workload)
            }
            Sender::Provoker => faults.is_provoked,
        };
        is_hit
            || self.collapses_at(plane, faults.load)
            || by_chance(Scope::Requests)
            || (!request.is_safe && by_chance(Scope::Writes))
    }

    /// Returns the exact share of the users' requests that fails on a plane, in parts per million.
    /// `writes` is the percentage of them with an unsafe method.
    pub(crate) fn failing(&self, plane: usize, workload: &Workload, writes: u8) -> u64 {
        let faults = &self.planes[plane];
        // A page that both planes lack was removed on purpose.
        let is_lost = |page| self.lacks_page(plane, page) && !self.lacks_page(1 - plane, page);
        let pages =
            (0..PAGES).filter(|page| !faults.page_fails(*page) && !is_lost(*page)).count() as u64;
        let clients = workload.clients - faults.failing_clients(workload);
        let passing = ALL * pages / PAGES * clients / workload.clients;
        let passing = passing * (100 - faults.percent(Scope::Requests)) / 100;
        ALL - passing * (10_000 - faults.percent(Scope::Writes) * u64::from(writes)) / 10_000
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rng::Stream;

    #[test]
    fn drawn_requests_fail_as_often_as_the_ground_truth_says() {
        let (workload, mut faults) = (Workload::default(), PartialFaults::default());
        let mut rng = Rng::stream(1, Stream::Planes);
        let mut before = 0;
        for scope in Scope::ALL {
            faults.set(UserAction::Fail { plane: 0, scope, percent: 20 });
            let fails = |_: &u64| faults.fails(0, &workload, &workload.request(&mut rng), &mut rng);
            let seen = (0..50_000).filter(fails).count() as u64 * ALL / 50_000;
            let exact = faults.failing(0, &workload, workload.writes);
            assert!(exact > before && seen.abs_diff(exact) < ALL / 100, "{scope}: {seen}, {exact}");
            before = exact;
        }
        assert_eq!(faults.failing(1, &workload, workload.writes), 0);
    }
}
