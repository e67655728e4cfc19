//! Ends a drill whose users do not reach the other plane, or fall back to the plane that it has left.

use biplane_wire::{Decode, Encode};

use crate::kernel::controller::switchover::witnesses::Witnesses;
use crate::kernel::controller::{Context, Sink, limits};
use crate::kernel::domain::Moment;
use crate::kernel::drill::State;
use crate::kernel::ledger::Command;

/// The leader's watch over the drills that keep a group on the other plane.
#[derive(Clone, Debug, Default, Encode, Decode)]
pub(crate) struct Stays {
    next_look: Moment,
}

impl Stays {
    /// A proposal that is lost is repeated in the next look. The ledger ignores one that comes twice.
    pub(crate) fn watch(&mut self, cx: &Context, out: &mut Sink, witnesses: &Witnesses<'_>) {
        let drills = cx.ledger.drills();
        if drills.live.is_empty() || cx.now < self.next_look {
            return;
        }
        self.next_look = cx.now + limits::VERIFY_PAUSE;
        let Some(survey) = witnesses.survey(cx) else { return };
        let away = drills.running().filter(|it| it.state == State::Away && it.to != it.home);
        for drill in away.filter(|it| it.trouble.is_none() && it.cut_short.is_none()) {
            let route = cx.ledger.routes().get(&drill.group).filter(|it| it.plane == drill.to);
            if let Some(why) =
                route.and_then(|it| survey.against_stay(&drill.group, &it.plane, it.epoch))
            {
                self.next_look = cx.now + limits::RESEND;
                out.propose(Command::CutShort { drill: drill.id, why });
            }
        }
    }
}
