//! Summarises the verdicts of a group's services into the health of a plane.

use biplane_model::{PlaneName, Reason, ServiceName, reasons};

use crate::health::Verdict;
use crate::policy::settings::OutWhen;

/// A group's critical services on one plane, counted by verdict. Other services are not counted.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PlaneSum {
    /// Total number of critical services.
    pub critical: usize,
    pub up: usize,
    pub degraded: usize,
    pub down: usize,
    /// Services on which the observers disagree.
    pub partial: usize,
    /// Services for which too few observers have a result.
    pub no_data: usize,
    /// Whether an outage drill, which simulates a failure, makes this healthy plane count as
    /// failed.
    pub rehearsed: bool,
    /// The evidence that the plane fails its users, whatever its checks say.
    pub users_fail: Option<Reason>,
    /// Whether that evidence is a dead way in, rather than errors at the gateways.
    pub no_way_in: bool,
    /// The first service that fails checks which have not passed since they changed. It counts as
    /// neither up nor down.
    pub unproven: Option<ServiceName>,
    /// The first service that is not up, for messages.
    pub first_not_up: Option<(ServiceName, Verdict)>,
}

impl PlaneSum {
    /// Counts one critical service.
    pub fn add(&mut self, service: &ServiceName, verdict: Verdict) {
        self.critical += 1;
        match verdict {
            Verdict::Up => self.up += 1,
            Verdict::Degraded => self.degraded += 1,
            Verdict::Down => self.down += 1,
            Verdict::Partial => self.partial += 1,
            Verdict::NoData => self.no_data += 1,
        }
        if verdict != Verdict::Up && self.first_not_up.is_none() {
            self.first_not_up = Some((service.clone(), verdict));
        }
    }

    /// Counts one critical service whose bad verdict may come from a mistake in its changed checks.
    pub(crate) fn add_unproven(&mut self, service: &ServiceName, verdict: Verdict) {
        self.critical += 1;
        self.unproven.get_or_insert_with(|| service.clone());
        self.first_not_up.get_or_insert_with(|| (service.clone(), verdict));
    }

    /// Makes a fully healthy plane count as failed, for an outage drill. On any other plane the
    /// real verdicts apply.
    pub const fn rehearse(&mut self) {
        self.rehearsed = self.good();
    }

    /// Returns whether the plane counts as failed for the group.
    pub const fn out(&self, out_when: OutWhen, degraded_is_out: bool) -> bool {
        if self.rehearsed || self.users_fail.is_some() {
            return true;
        }
        let bad = self.down + if degraded_is_out { self.degraded } else { 0 };
        match out_when {
            OutWhen::AnyCritical => bad >= 1,
            OutWhen::AtLeast(services) => bad >= services && bad >= 1,
        }
    }

    /// Returns whether the plane can be a target, which requires every critical service to be up.
    pub const fn good(&self) -> bool {
        self.critical > 0
            && self.up == self.critical
            && !self.rehearsed
            && self.users_fail.is_none()
    }

    /// Returns whether a critical service is down, or users fail.
    pub const fn fails(&self) -> bool {
        self.down > 0 || self.users_fail.is_some()
    }

    /// Returns the cause of a failover from `plane`, which this summary is about.
    pub fn cause(&self, plane: &PlaneName) -> Reason {
        let users = self.users_fail.clone().filter(|_| self.down == 0);
        users.unwrap_or_else(|| reasons::plane_health(&self.reason(), plane))
    }

    /// Returns whether every critical service is down.
    pub const fn dead(&self) -> bool {
        self.critical > 0 && self.down == self.critical
    }

    /// Returns whether waiting is useless, because the plane is dead or users cannot get there.
    pub const fn serves_nobody(&self) -> bool {
        self.dead() || self.no_way_in
    }

    /// Returns a text such as `3 of 3 critical services up`, or one that names the first service
    /// that is not up.
    pub fn words(&self) -> String {
        self.reason().to_string()
    }

    /// Returns the health of the plane in the form that records store.
    pub fn reason(&self) -> Reason {
        match &self.first_not_up {
            None if self.rehearsed => reasons::outage_rehearsed(&self.critical),
            None => match &self.users_fail {
                Some(evidence) if self.no_way_in => evidence.clone(),
                Some(_) => reasons::users_fail_behind_checks(&self.critical),
                None => reasons::all_services_up(&self.critical),
            },
            Some((service, verdict)) => {
                reasons::service_not_up(&self.up, &self.critical, &service, &verdict)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sum(verdicts: &[Verdict]) -> PlaneSum {
        let service = ServiceName::new("web").expect("a good name");
        let mut sum = PlaneSum::default();
        for verdict in verdicts {
            sum.add(&service, *verdict);
        }
        sum
    }

    #[test]
    fn only_down_services_fail_a_plane_unless_policy_counts_degraded() {
        use Verdict::{Degraded, Down, NoData, Partial, Up};
        assert!(sum(&[Up, Down]).out(OutWhen::AnyCritical, false));
        assert!(!sum(&[Up, Degraded]).out(OutWhen::AnyCritical, false));
        assert!(sum(&[Up, Degraded]).out(OutWhen::AnyCritical, true));
        assert!(!sum(&[Partial, NoData]).out(OutWhen::AnyCritical, true));
        assert!(!sum(&[Down, Up, Up]).out(OutWhen::AtLeast(2), false));
        assert!(sum(&[Down, Down, Up]).out(OutWhen::AtLeast(2), false));
    }

    #[test]
    fn target_is_healthy_only_when_all_critical_services_are_up() {
        use Verdict::{Degraded, NoData, Up};
        assert!(sum(&[Up, Up]).good());
        assert!(!sum(&[Up, Degraded]).good());
        assert!(!sum(&[Up, NoData]).good());
        assert!(!sum(&[]).good());
    }
}
