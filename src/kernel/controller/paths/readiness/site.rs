//! The readiness checks that ask what would remain without the active plane's whole site.

use std::collections::BTreeMap;

use biplane_model::{ServiceName, reasons};

use super::super::carriers::Carrier;
use super::super::finding::{Finding, ReadinessTopic};
use super::super::sites::{Job, Placement};
use super::super::survey::Target;
use super::{Inspector, Subject};
use crate::health::Verdict;
use crate::ledger::Evidence;
use crate::policy::Demand;
use crate::zone::NameServer;

impl Inspector<'_> {
    /// Adds a finding for everything that only the active site has. If that site is lost already,
    /// also removes the findings that its silence explains.
    pub(super) fn answer_for_site(&self, group: Subject<'_>, findings: &mut Vec<Finding>) {
        let (survey, site) = (&self.survey, group.active_site);
        let elsewhere = survey.config.members.values().filter(|it| it.site != *site).count();
        // The finding on the quorum says so if no failover could follow the loss.
        if !survey.config.voting().reached(elsewhere)
            || survey.config.planes[group.standby_index].site == *site
        {
            return;
        }
        if survey.is_site_lost(group.name, site) {
            findings.retain(|it| it.site.as_ref() != Some(site));
            let text = format!("site {site} is lost, so its silent servers do not count");
            findings.push(Finding::note(ReadinessTopic::Quorum, text));
        } else {
            findings.extend(self.receivers_at_site(group));
            findings.extend(self.leases_kept_at_site(group));
            findings.extend(self.room_after_site(group));
            findings.extend(self.shared_only_at_site(group));
        }
        let Some(target) = survey.target(group.name, group.standby) else { return };
        for route in &target.wiring.routes {
            findings.extend(self.carriers_at_site(group, target, route));
        }
        findings.extend(self.addresses_at_site(group, target));
        findings.extend(self.name_servers_at_site(group, target));
    }

    /// Says so if the leases of lost hosts would not end by themselves.
    fn leases_kept_at_site(&self, group: Subject<'_>) -> Option<Finding> {
        group.settings.exclusive.filter(|it| it.terms.keep)?;
        let text = format!(
            "with on_loss = \"keep\", a failover after the loss of site {} waits until a fencing device or two people confirm that its hosts are off",
            group.active_site
        );
        Some(Finding::note(ReadinessTopic::Agents, text))
    }

    /// Names a shared dependency that is down on the standby plane only. Without the active site it
    /// would be down on both, which holds the failover.
    fn shared_only_at_site(&self, group: Subject<'_>) -> Option<Finding> {
        let is_down = |service, plane| {
            self.survey.ledger.verdict(service, plane, Evidence::Reports) == Verdict::Down
        };
        let (mut shared, standby) = (group.settings.shared.iter(), group.standby_index);
        let service = shared.find(|it| is_down(it, standby) && !is_down(it, 1 - standby))?;
        let text = format!(
            "the shared dependency `{service}` is down on {}, so no failover would follow the loss of site {}",
            group.standby, group.active_site
        );
        let advice = "repair it on PLANE, or correct its checks in the cluster file";
        // A standby that is down or asleep as a whole has a finding of its own.
        self.survey
            .is_healthy(group.name, group.standby)
            .then(|| Finding::no(ReadinessTopic::Standby, text.into(), advice))
    }

    /// Names a rule that has room for the group alone, but not for all groups of its plane.
    fn room_after_site(&self, group: Subject<'_>) -> Option<Finding> {
        let (name, _) = self.survey.config.rules.iter().find(|(_, rule)| {
            let Demand::AtMost { count, yields } = &rule.demand else { return false };
            let is_rival = |it| it != group.name && self.survey.ledger.is_active(it, group.active);
            yields.contains(group.name)
                && rule.on.as_ref().is_none_or(|on| on == group.standby)
                && rule.of.len() > *count
                && rule.of.iter().any(is_rival)
        })?;
        let text = format!(
            "if site {} is lost, {} may have to stay: rule `{name}` lets other groups take the room on {}",
            group.active_site, group.name, group.standby
        );
        Some(Finding::note(ReadinessTopic::Policy, text))
    }

    /// Judges whether each job that is done for a route is also done at another site.
    fn carriers_at_site(
        &self,
        group: Subject<'_>,
        target: Target<'_>,
        route: &ServiceName,
    ) -> Vec<Finding> {
        let mut jobs: BTreeMap<Job<'_>, Vec<Carrier<'_>>> = BTreeMap::new();
        for carrier in self.survey.carriers(target) {
            if let Some(job) = self.survey.job_of(&carrier, route) {
                jobs.entry(job).or_default().push(carrier);
            }
        }
        jobs.iter().filter_map(|(job, carriers)| self.job(group, route, *job, carriers)).collect()
    }

    fn job(
        &self,
        group: Subject<'_>,
        route: &ServiceName,
        job: Job<'_>,
        carriers: &[Carrier<'_>],
    ) -> Option<Finding> {
        let site = group.active_site;
        let heard = || carriers.iter().filter(|it| !it.silent);
        let placed = || heard().map(|it| (it, self.survey.placement(it.name)));
        let doubted = placed().find(|(_, it)| matches!(it, Placement::Doubted { .. }));
        let elsewhere = carriers.iter().filter_map(|it| {
            self.survey.placement(it.name).site().filter(|at| *at != site).map(|at| (it, at))
        });
        // A silent carrier has a finding of its own.
        if let Some((carrier, at)) = elsewhere.min_by_key(|(it, _)| it.silent)
            && doubted.is_none()
        {
            let text = format!("{} at site {at} would remain without site {site}", carrier.label());
            return (!carrier.silent).then(|| Finding::ok(carrier.topic(), text));
        }
        let unsure = doubted.or_else(|| placed().find(|(_, it)| it.site().is_none()));
        let (carrier, placement) = unsure.or_else(|| placed().next())?;
        let (topic, path) = (carrier.topic(), carrier.label());
        match placement {
            Placement::At(_) => {
                let advice = match job {
                    Job::Proxy => "start the one at the site of PLANE, or add one there",
                    Job::Target(_) => {
                        "run a driver at another site, and give its target the same name"
                    }
                };
                Some(Finding::no(topic, reasons::route_only_at_site(&path, site, route), advice))
            }
            Placement::Doubted { named, likely } => {
                let text = reasons::site_doubted(&path, named, likely);
                Some(Finding::unproven(topic, text, "correct `site` in its file"))
            }
            Placement::Unknown if self.survey.is_on_one_machine() => None,
            Placement::Unknown => {
                let text = reasons::site_unknown(&path, site);
                Some(Finding::unproven(topic, text, "write `site` into its file"))
            }
        }
    }

    /// Names the standby's DNS addresses whose gateways are all at the active site.
    fn addresses_at_site(&self, group: Subject<'_>, target: Target<'_>) -> Vec<Finding> {
        let site = group.active_site;
        let is_at_site = |host: &&String| {
            let mut gateways = self.survey.listeners_at(target, host).peekable();
            gateways.peek().is_some()
                && gateways.all(|(it, _)| self.survey.placement(&it.gateway).site() == Some(site))
        };
        let names = target.wiring.names.iter().filter_map(|name| name.get(group.standby));
        let lost = names.filter(|hosts| hosts.iter().all(|host| is_at_site(&host)));
        let finding = |host: &String| {
            let text = reasons::address_at_site(host, group.standby, site);
            let advice = "give the name the address of a gateway at the site of PLANE";
            Finding::no(ReadinessTopic::Address, text, advice)
        };
        lost.filter_map(|hosts| hosts.first()).map(finding).collect()
    }

    fn name_servers_at_site(&self, group: Subject<'_>, target: Target<'_>) -> Vec<Finding> {
        let (survey, site) = (&self.survey, group.active_site);
        let is_here = |host: &str| survey.site_of_host(host).as_ref() == Some(site);
        let is_at_site = |server: &NameServer| match &server.addresses[..] {
            [] => is_here(&server.name),
            addresses => addresses.iter().all(|ip| is_here(&ip.to_string())),
        };
        let is_silent = |server: &NameServer| {
            !server.addresses.is_empty()
                && server.addresses.iter().all(|ip| survey.is_name_server_silent(*ip))
        };
        let zones = target.wiring.zones.iter().filter_map(|it| survey.config.zones.get(it));
        let lost = zones.filter(|zone| {
            zone.name_servers.iter().any(is_at_site)
                && zone.name_servers.iter().all(|it| is_at_site(it) || is_silent(it))
        });
        let advice =
            "add the other controllers to the zone's `name_servers`, and to its delegation";
        let text = |origin| reasons::name_servers_only_at_site(origin, site);
        lost.map(|zone| Finding::no(ReadinessTopic::Dns, text(&zone.origin), advice)).collect()
    }
}
