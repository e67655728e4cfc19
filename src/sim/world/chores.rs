//! Sends an operator's chores to the leader.

use std::collections::BTreeSet;

use biplane_kernel::controller::{Action, ClientRequest, Input, RequestId};
use biplane_kernel::lease::OrderWish;
use biplane_kernel::ledger::TokenChange;
use biplane_model::{AccessRole, PrincipalName};

use super::World;
use crate::action::Chore;
use crate::cluster::group;
use crate::workload::GROUP;

impl World {
    pub(super) fn do_chore(&mut self, chore: Chore) {
        if let Some((leader, input)) = self.leader().zip(self.input_of(chore)) {
            self.feed(leader, input);
        }
    }

    fn input_of(&mut self, chore: Chore) -> Option<Input> {
        let reason = "chore".to_owned();
        let action = match chore {
            Chore::FailLogin => {
                return Some(Input::LoginsFailed { count: 1, from: "192.0.2.99".to_owned() });
            }
            Chore::CopyFile => {
                self.processes.nodes.iter_mut().for_each(|it| it.file_text = "# The cluster file.");
                return None;
            }
            Chore::RestoreGateway => {
                self.gateways.all.first_mut()?.run_ahead(&group(GROUP));
                return None;
            }
            Chore::Look => Action::Look,
            Chore::Explain => Action::Explain(group(GROUP)),
            Chore::Acknowledge => Action::Acknowledge {
                alarm: *self.ledger().alarms_kept().open.keys().next()?,
                reason,
            },
            Chore::CreateToken => Action::Token {
                name: PrincipalName::new("deploy").ok()?,
                change: TokenChange::Create {
                    role: AccessRole::Operator,
                    groups: BTreeSet::new(),
                    teams: BTreeSet::new(),
                    hash: "0".repeat(64),
                    expires: None,
                },
            },
            Chore::RemoveGateway => {
                Action::RemoveGateway { name: self.gateways().first()?.name().clone(), reason }
            }
            Chore::AnnounceWork => Action::Work {
                site: biplane_model::SiteName::new("third").ok()?,
                for_ms: Some(5_000),
                reason: "a new kernel".to_owned(),
            },
            Chore::Maintain => Action::Order {
                group: group(GROUP),
                wish: OrderWish::Maintain { plane: None, for_ms: 5_000 },
                reason,
            },
        };
        let id = RequestId(self.env.next_number());
        Some(Input::Request(ClientRequest::new(id, "operator".to_owned(), action)))
    }
}
