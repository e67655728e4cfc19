//! Simulates the fencing device of the agents' hosts. It cuts a host off on request and reports
//! that, unless it is set to fail, hang, respond late, stop halfway or lie.

use std::collections::BTreeMap;

use biplane_kernel::controller::{EffectId, Input, Receipt, ReceiptOutcome};
use biplane_model::HostName;

use super::agents::Holders;
use super::env::Env;
use super::event::{Event, HolderEvent};
use super::gateways::Gateways;
use super::processes::Processes;
use crate::action::{AgentTrouble, DeviceTrouble};
use crate::counts::Class;
use crate::holders::host_name;
use crate::queue::{MS, Micros, SECOND};

/// The device's fault for each host, and when it ends.
pub(super) type DeviceTroubles = BTreeMap<usize, (DeviceTrouble, Micros)>;

impl Holders {
    /// Injects a fault into the device of one host.
    pub(super) fn trouble_device(
        &mut self,
        env: &Env,
        which: usize,
        trouble: DeviceTrouble,
        span: Micros,
    ) {
        self.device_troubles.insert(which, (trouble, env.now + span));
    }

    /// Handles a node's request to cut off a host.
    pub(super) fn device_asked(
        &self,
        env: &mut Env,
        processes: &Processes,
        place: usize,
        id: EffectId,
        host: &HostName,
        timeout: Micros,
    ) {
        let Some(which) = (0..self.hosts.len()).find(|which| host_name(*which) == *host) else {
            return;
        };
        env.see(Class::DeviceAsked);
        let troubles = self.device_troubles.get(&which).copied();
        let trouble = troubles.filter(|(_, until)| *until > env.now);
        let rng = &mut env.streams.planes;
        let acts = 20 * MS + rng.small(400 * MS);
        let back = 2 * SECOND + rng.small(6 * SECOND);
        let answers = acts + MS + rng.small(20 * MS);
        let done = || Ok(ReceiptOutcome::CutOff { host: host.clone(), said: "off".to_owned() });
        let (cuts, after, outcome) = match trouble {
            None => (true, answers, done()),
            Some((DeviceTrouble::Fails, _)) => (false, acts, Err("power is on".to_owned())),
            Some((DeviceTrouble::Hangs, _)) => (false, timeout, Err("killed".to_owned())),
            Some((DeviceTrouble::Halfway, _)) => (true, timeout, Err("killed".to_owned())),
            // The late report was true at the time of the request, but the host may be back by
            // then.
            Some((DeviceTrouble::Late, until)) => {
                (true, (until - env.now).max(timeout + MS), done())
            }
            Some((DeviceTrouble::Lies, _)) => (false, answers, done()),
        };
        if trouble.is_some() {
            env.see(Class::DeviceFailed);
        }
        if cuts {
            env.queue.put(env.now + acts, Event::Holder(HolderEvent::DeviceActs { which, back }));
        }
        processes.local(env, place, after, Input::Receipt(Receipt { id, outcome }));
    }

    /// Powers the host off with everything on it. It returns after `back`.
    pub(super) fn device_acts(
        &mut self,
        env: &mut Env,
        gateways: &mut Gateways,
        which: usize,
        back: Micros,
    ) {
        env.see(Class::HostCutOff);
        self.trouble_agent(env, gateways, which, AgentTrouble::Down, back);
    }
}
