//! Failed logins. Each node periodically reports to the leader how many its API has rejected, so
//! that they appear in the audit log and raise an alarm.

use biplane_model::{MemberId, Moment, reasons};
use serde::{Deserialize, Serialize};

use crate::controller::alarm::conditions::Conditions;
use crate::controller::sink::LeaderAt;
use crate::controller::{Context, Sink, limits};
use crate::ledger::{AlarmKind, Command};

const DAY_MS: u64 = 86_400_000;

/// The failed logins that are not yet in the log.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Logins {
    count: u64,
    from: String,
    seq: u64,
    /// When to send or resend the report.
    due: Option<Moment>,
    /// The sequence number and count of the last report that is not yet applied.
    #[serde(rename = "said")]
    pending: (u64, u64),
}

impl Logins {
    pub(crate) fn next_due(&self) -> Moment {
        self.due.unwrap_or(Moment::NEVER)
    }

    pub(crate) fn on_failed(&mut self, cx: &Context, count: u64, from: String) {
        self.count = self.count.saturating_add(count);
        self.from = from;
        self.due.get_or_insert(cx.now);
    }

    /// Sends the report if it is due.
    pub(crate) fn report_to_leader(&mut self, cx: &Context, out: &mut Sink, leader_at: LeaderAt) {
        if self.due.is_none_or(|due| due > cx.now) {
            return;
        }
        if self.count == 0 {
            self.due = None;
            return;
        }
        self.due = Some(cx.now + limits::FAILED_LOGIN_REPORT_INTERVAL);
        self.seq += 1;
        self.pending = (self.seq, self.count);
        let command = Command::LoginsFailed {
            member: cx.me,
            incarnation: cx.incarnation,
            seq: self.seq,
            count: self.count,
            from: self.from.clone(),
        };
        out.submit(leader_at, vec![command]);
    }

    /// Called when a controller's report has been applied. If it is this controller's last one,
    /// subtracts its count.
    pub(crate) fn on_logged(&mut self, cx: &Context, controller: MemberId) {
        let held = cx.ledger.logins_told(controller);
        let (seq, count) = self.pending;
        if controller == cx.me && held == Some((cx.incarnation, seq)) {
            self.count = self.count.saturating_sub(count);
            self.pending = (seq, 0);
        }
    }
}

/// Adds a cause for an alarm for each long-lived token that expires soon. Its clients would be
/// locked out, and an agent would stop its service.
pub(crate) fn conditions_of_tokens(cx: &Context, all: &mut Conditions) {
    let now = cx.wall_now();
    let soon = biplane_model::CERTIFICATE_DAYS.unsigned_abs() * DAY_MS;
    for (name, token) in cx.ledger.tokens().iter() {
        let Some(until) = token.expires.filter(|_| token.revoked.is_none()) else { continue };
        let lasts = until.0.saturating_sub(token.made.at.0) > 2 * soon;
        let left = until.0.saturating_sub(now.0);
        if lasts && left > 0 && left <= soon {
            let text = reasons::token_expiring(&name, &(left / DAY_MS));
            all.add(AlarmKind::Certificate, &format!("token {name}"), text);
        }
    }
}
