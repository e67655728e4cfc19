//! Converts the reasons (explanations for people) that the leader puts into commands to the form
//! that the ruleset requires: plain text below ruleset 9, and structured data from then on.

use biplane_model::Form;

use super::command::Command;

impl Command {
    /// Converts the command's reasons to `form`. A controller below ruleset 9 cannot parse a
    /// structured reason.
    pub fn convert_reasons(&mut self, form: Form) {
        match self {
            Self::Question { why, .. }
            | Self::AskOver { why, .. }
            | Self::CutShort { why, .. }
            | Self::DeviceFailed { why, .. } => form.convert(why),
            Self::Advance { converging, note, .. } => {
                converging.iter_mut().chain([note]).for_each(|it| form.convert(it));
            }
            Self::Alarms { raised, .. } => {
                raised.iter_mut().for_each(|it| form.convert(&mut it.text));
            }
            Self::Scheduled { skip: why, .. } | Self::JourneyCalled { failure: why, .. } => {
                why.iter_mut().for_each(|it| form.convert(it))
            }
            Self::HookEnded { receipt, .. } | Self::WakeEnded { receipt, .. } => {
                form.convert(&mut receipt.text);
            }
            Self::Compared { compared, .. } => form.convert(&mut compared.why),
            Self::Configure(_)
            | Self::Reconfigure(_)
            | Self::ConfigText { .. }
            | Self::Members(_)
            | Self::Tick { .. }
            | Self::Slow { .. }
            | Self::Report { .. }
            | Self::Faults { .. }
            | Self::ObserverLost { .. }
            | Self::Ballot { .. }
            | Self::Decide { .. }
            | Self::Switch(_)
            | Self::Freeze { .. }
            | Self::Ask { .. }
            | Self::Answer { .. }
            | Self::Acknowledge { .. }
            | Self::Notified { .. }
            | Self::LoginsFailed { .. }
            | Self::Token { .. }
            | Self::Register { .. }
            | Self::Started { .. }
            | Self::Return { .. }
            | Self::Database { .. }
            | Self::Rejoin { .. }
            | Self::Order { .. }
            | Self::RemoveHolder { .. }
            | Self::RemoveGateway { .. }
            | Self::Upgrade(_)
            | Self::Outrank { .. }
            | Self::ForgetSeats { .. }
            | Self::Dissolve { .. }
            | Self::Lag { .. }
            | Self::UsersFail { .. }
            | Self::Impact { .. }
            | Self::TrialFailed { .. }
            | Self::WayIn { .. }
            | Self::Withdraw { .. }
            | Self::HoldUsers { .. }
            | Self::Relieve(_)
            | Self::Intervene(_)
            | Self::Drill(_)
            | Self::FreezeWindow { .. }
            | Self::Propose(_)
            | Self::Lost { .. }
            | Self::AbortDrill { .. }
            | Self::Evacuate(_)
            | Self::AbortEvacuation(_)
            | Self::SiteDrill(_)
            | Self::Standby(_)
            | Self::Shift(_)
            | Self::Steer(_)
            | Self::AskDevice { .. }
            | Self::Confirm { .. }
            | Self::Certify { .. }
            | Self::Raise { .. }
            | Self::RewindTime { .. }
            | Self::Work { .. }
            | Self::Drain { .. } => {}
        }
    }
}
