//! Alarms about the certificates and tokens that controllers see. Only the leader raises alarms,
//! and a client may use any controller, so each controller sends what it sees to the others.

use std::collections::BTreeMap;

use biplane_model::{MemberId, Moment, reasons};
use serde::{Deserialize, Serialize};

use crate::controller::alarm::conditions::Conditions;
use crate::controller::credential_report::{CredentialReport, Login};
use crate::controller::peer::PeerMessage;
use crate::controller::{Context, Sink, limits};
use crate::ledger::AlarmKind;

const DAY_MS: u64 = 86_400_000;

/// The reports of all controllers.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Credentials {
    own: CredentialReport,
    /// The report of each other controller, and when it arrived.
    others: BTreeMap<MemberId, (Moment, CredentialReport)>,
}

impl Credentials {
    /// Stores this controller's report and sends it at once. If that frame is lost, the report is
    /// repeated with the next periodic status message, or the old one expires.
    pub(crate) fn on_own(&mut self, cx: &Context, out: &mut Sink, report: CredentialReport) {
        self.own = report;
        self.own.logins.truncate(limits::LOGINS_REPORTED);
        self.send(cx, out);
    }

    pub(crate) fn on_report(&mut self, cx: &Context, from: MemberId, mut report: CredentialReport) {
        report.logins.truncate(limits::LOGINS_REPORTED);
        self.others.retain(|id, _| cx.roster().get(*id).is_some());
        self.others.insert(from, (cx.now, report));
    }

    /// Repeats this controller's report, unless it is empty.
    pub(crate) fn report_to_controllers(&self, cx: &Context, out: &mut Sink) {
        if self.own != CredentialReport::default() {
            self.send(cx, out);
        }
    }

    fn send(&self, cx: &Context, out: &mut Sink) {
        out.broadcast(cx, &PeerMessage::Credentials(self.own.clone()));
    }

    pub(crate) fn conditions(&self, cx: &Context, all: &mut Conditions) {
        let fresh = |at: Moment| cx.now.since(at) <= limits::CREDENTIAL_REPORT_LIFE;
        let others = self.others.iter().filter(|(_, (at, _))| fresh(*at));
        let reports = others.map(|(id, (_, report))| (*id, report)).chain([(cx.me, &self.own)]);
        // After a renewal, some controllers still remember the old login. Use the one that expires
        // last.
        let end = |login: &Login| login.expiry.map_or(u64::MAX, |(_, until)| until.0);
        let mut newest: BTreeMap<&str, &Login> = BTreeMap::new();
        for (id, report) in reports {
            if let (Some(why), Some(name)) = (&report.fault, cx.roster().config().name_of(id)) {
                let text = reasons::certificate_files_rejected(&name, why);
                all.add(AlarmKind::Certificate, &format!("files of {name}"), text);
            }
            for login in &report.logins {
                let known = newest.entry(&login.party).or_insert(login);
                if end(login) > end(known) {
                    *known = login;
                }
            }
        }
        for login in newest.into_values() {
            condition_of(login, cx, all);
        }
    }
}

fn condition_of(login: &Login, cx: &Context, all: &mut Conditions) {
    let (Login { party, name, certificate, expiry }, now) = (login, cx.wall_now());
    let Some((_, until)) = expiry.filter(|(from, _)| *from <= now) else { return };
    if cx.ledger.tokens().get(name).is_some_and(|token| token.revoked.is_some()) {
        return;
    }
    let days = until.0.checked_sub(now.0).map(|left| left / DAY_MS);
    let text = match (certificate, days) {
        (true, Some(days)) => reasons::client_certificate_expiring(&name, &days),
        (true, None) => reasons::client_certificate_expired(&name),
        (false, Some(days)) => reasons::token_in_use_expiring(&name, party, &days),
        (false, None) => reasons::token_in_use_expired(&name, party),
    };
    let kind = if *certificate { "client" } else { "token" };
    all.add(AlarmKind::Certificate, &format!("{kind} {name}"), text);
}
