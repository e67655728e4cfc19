//! Judges the certificates that controllers and gateways report: whole chains, listeners, consoles
//! and the authorities of receivers. Alarms and the warnings of `status` share the findings.

use std::collections::BTreeMap;

use biplane_model::{
    Expiry, MemberId, MemberName, Moment, Reason, WallTime, WatchedCertificate, reasons,
};

use crate::controller::CarrierKind;
use crate::controller::alarm::conditions::Conditions;
use crate::controller::member::health::days_left;
use crate::controller::paths::received::PathReports;
use crate::ledger::{AlarmKind, Cluster};

/// One controller's knowledge of certificates at one moment.
pub(crate) struct Expiries<'a> {
    pub(crate) config: &'a Cluster,
    pub(crate) reports: &'a PathReports,
    pub(crate) me: MemberId,
    pub(crate) now: Moment,
    pub(crate) wall: WallTime,
}

impl Expiries<'_> {
    /// Returns each controller's certificate chain, or `None` until the runtime has reported them.
    /// This controller reads them from its own connections, so they also cover standalone observers
    /// and members of older versions.
    fn chains(&self) -> Option<&BTreeMap<MemberId, Vec<Expiry>>> {
        let (_, own) = self.reports.controllers(self.now).find(|(id, _)| *id == self.me)?;
        Some(&own.member_chains).filter(|chains| !chains.is_empty())
    }

    /// Returns the warning about a controller's own certificate. Until the chains are known,
    /// returns `by_card`, the warning from the controller's status message. That message tells
    /// neither the lifetime nor which certificate of the chain expires.
    pub(crate) fn of_controller(
        &self,
        id: MemberId,
        name: &MemberName,
        by_card: Option<Reason>,
    ) -> Option<Reason> {
        let Some(chains) = self.chains() else { return by_card };
        let own = chains.get(&id)?.first().filter(|it| it.is_due(self.wall))?;
        Some(match u64::try_from(days_left(self.wall, own.until)?) {
            Ok(days) => reasons::certificate_expiring(name, &days),
            Err(_) => reasons::certificate_expired(name),
        })
    }

    /// Returns all other findings, by the subject of their alarm. An authority appears once,
    /// however many certificates depend on it.
    pub(crate) fn others(&self) -> BTreeMap<String, Reason> {
        let mut found = BTreeMap::new();
        for (id, chain) in self.chains().into_iter().flatten() {
            let Some(name) = self.config.name_of(*id) else { continue };
            for expiry in chain.iter().filter(|it| it.is_due(self.wall)) {
                note_authority(&mut found, expiry, &format!("the certificate of {name}"));
            }
        }
        for (id, report) in self.reports.controllers(self.now) {
            if let Some(name) = self.config.name_of(id) {
                self.note_files(&mut found, name.as_str(), &report.certificates);
            }
            for (server, until) in &report.ending_certificates {
                found.insert(
                    format!("server {server}"),
                    reasons::server_certificate_ending(server, until),
                );
            }
        }
        for report in self.reports.carriers(self.now) {
            let name = report.gateway.as_str();
            self.note_files(&mut found, name, &report.certificates);
            if let Some(why) = report.fault.as_ref().filter(|_| report.kind == CarrierKind::Gateway)
            {
                found.insert(
                    format!("renewal at {name}"),
                    reasons::public_certificate_not_renewed(&name, why),
                );
            }
            let Some(why) = &report.rejected_files else { continue };
            if report.kind == CarrierKind::Gateway {
                let text = reasons::gateway_files_rejected(&name, why);
                found.insert(format!("files of gateway {name}"), text);
            } else {
                let text = reasons::driver_files_rejected(&name, why);
                found.insert(format!("files of the driver of {name}"), text);
            }
        }
        found
    }

    fn note_files(
        &self,
        found: &mut BTreeMap<String, Reason>,
        process: &str,
        certificates: &[WatchedCertificate],
    ) {
        for WatchedCertificate { used_by, file, expiry } in certificates {
            if !expiry.is_due(self.wall) {
                continue;
            }
            let user = format!("{used_by} of {process}");
            if expiry.authority.is_some() {
                note_authority(found, expiry, &format!("{user} ({file})"));
            } else {
                let text = if expiry.until < self.wall {
                    reasons::public_certificate_expired(&user, file, &expiry.until)
                } else {
                    reasons::certificate_file_ending(&user, file, &expiry.until)
                };
                found.entry(user).or_insert(text);
            }
        }
    }

    /// Adds a condition for each of [`Self::others`], and one that pages if users are about to fail.
    pub(crate) fn conditions(&self, all: &mut Conditions) {
        for (subject, text) in self.others() {
            all.add(AlarmKind::Certificate, &subject, text);
        }
        for report in self.reports.carriers(self.now).filter(|it| it.kind == CarrierKind::Gateway) {
            for WatchedCertificate { used_by, file, expiry } in &report.certificates {
                if expiry.authority.is_none() && expiry.is_urgent(self.wall) {
                    let user = format!("{used_by} of {}", report.gateway);
                    let text = if expiry.until < self.wall {
                        reasons::public_certificate_expired(&user, file, &expiry.until)
                    } else {
                        reasons::public_certificate_ending(&user, file, &expiry.until)
                    };
                    all.add(AlarmKind::PublicCertificate, &user, text);
                }
            }
        }
    }
}

fn note_authority(found: &mut BTreeMap<String, Reason>, expiry: &Expiry, user: &str) {
    if let Some(authority) = &expiry.authority {
        let text = reasons::authority_ending(authority, &user, &expiry.until);
        found.entry(format!("authority {authority}")).or_insert(text);
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::time::Duration;

    use biplane_model::{GatewayName, Incarnation, whole_ms};

    use super::*;
    use crate::controller::tests::fixture::{Fixture, shared};
    use crate::controller::{CarrierKind, CarrierReport, ControllerReport, limits};

    const fn days(count: u64) -> Duration {
        Duration::from_hours(24 * count)
    }

    fn ending(f: &Fixture, left: u64, lifetime: u64, authority: Option<&str>) -> Expiry {
        let until = WallTime(f.cx.wall_now().0 + whole_ms(days(left)));
        Expiry::new(until, days(lifetime), authority.map(str::to_owned))
    }

    fn expiries(f: &Fixture) -> Expiries<'_> {
        Expiries {
            config: f.cx.ledger.config().expect("it is configured"),
            reports: f.soft.paths.reports(),
            me: f.cx.me,
            now: f.cx.now,
            wall: f.cx.wall_now(),
        }
    }

    fn all_members_show(f: &mut Fixture, chain: &[Expiry]) {
        let member_chains = (1..=3).map(|id| (MemberId(id), chain.to_vec())).collect();
        let report = Arc::new(ControllerReport { member_chains, ..ControllerReport::default() });
        f.soft.paths.on_controller(&f.cx, &mut f.out, f.cx.me, report);
    }

    fn warning(f: &Fixture) -> Option<String> {
        let name = MemberName::new("b").expect("a name");
        let text = expiries(f).of_controller(MemberId(2), &name, Some("by card".into()));
        text.map(|text| text.to_string())
    }

    #[test]
    fn alarm_begins_in_last_quarter_of_lifetime_and_at_most_30_days_early() {
        let mut f = Fixture::new(shared());
        assert_eq!(warning(&f).as_deref(), Some("by card"));
        for (left, lifetime, warns) in [
            (14, 14, false),
            (4, 14, false),
            (3, 14, true),
            (29, 90, false),
            (22, 90, true),
            (31, 3650, false),
            (30, 3650, true),
        ] {
            let chain = [ending(&f, left, lifetime, None)];
            all_members_show(&mut f, &chain);
            assert_eq!(warning(&f).is_some(), warns, "{left} of {lifetime} days are left");
        }
    }

    #[test]
    fn authority_of_all_members_is_one_finding_until_it_is_renewed() {
        let mut f = Fixture::new(shared());
        for (left, subjects) in [(2, &["authority issuing"][..]), (400, &[])] {
            let chain = [ending(&f, 365, 365, None), ending(&f, left, 1000, Some("issuing"))];
            all_members_show(&mut f, &chain);
            assert_eq!(expiries(&f).others().into_keys().collect::<Vec<_>>(), subjects);
            assert_eq!(warning(&f), None);
        }
    }

    #[test]
    fn findings_about_a_gateway_end_with_its_reports() {
        let mut f = Fixture::new(shared());
        let listener = |name: &str, left| WatchedCertificate {
            used_by: format!("listener {name}"),
            file: format!("/etc/{name}.crt"),
            expiry: ending(&f, left, 90, None),
        };
        let mut certificates = vec![listener("fresh", 80); biplane_model::CERTIFICATES_REPORTED];
        certificates.push(listener("shop", 1));
        let name = GatewayName::new("edge").expect("a name");
        let report = CarrierReport {
            certificates,
            rejected_files: Some("shop.key holds no key".to_owned()),
            ..CarrierReport::new(name, Incarnation(1), CarrierKind::Gateway)
        };
        f.soft.paths.on_carrier(&f.cx, &mut f.out, report);
        let subjects: Vec<String> = expiries(&f).others().into_keys().collect();
        assert_eq!(subjects, ["files of gateway edge", "listener shop of edge"]);
        let mut all = Conditions::default();
        expiries(&f).conditions(&mut all);
        let pages = all.0.into_keys().filter(|(kind, _)| kind.wakes());
        assert_eq!(
            Vec::from_iter(pages),
            [(AlarmKind::PublicCertificate, "listener shop of edge".to_owned())]
        );
        f.pass(2 * limits::PATH_REPORT_LIFE);
        assert!(expiries(&f).others().is_empty());
    }
}
