//! Generates CA rotations: an impatient operator runs `rotate-ca` repeatedly, and copies the files
//! to random hosts. In some of these runs, certificates expire during the rotation.

use super::{END, FAULTS_FROM, HEALED_AT, Plan};
use crate::action::Action;
use crate::certificates::{CertificateAction, Hosts};
use crate::queue::{MS, Micros, SECOND};
use crate::rng::Rng;

impl Plan {
    pub(super) fn draw_certificates(&mut self, rng: &mut Rng) {
        let controllers = (0..self.nodes() + self.cluster.observers.len()).map(Hosts::Member);
        let bundles = controllers.clone().chain([Hosts::Gateways, Hosts::Agents]);
        let copies: Vec<CertificateAction> = bundles
            .map(CertificateAction::CopyBundle)
            .chain(controllers.map(CertificateAction::CopyCertificate))
            .collect();
        let mut at = FAULTS_FROM;
        while at < END {
            self.certificates(at, CertificateAction::Rotate);
            let pause = rng.between(SECOND, 3 * SECOND);
            // A host that is skipped here lags behind at the next attempt.
            for copy in &copies {
                if rng.chance(700) {
                    self.certificates(at + rng.below(pause / 2), *copy);
                }
            }
            at += pause;
        }
        self.struck += 1;
        if rng.chance(400) {
            self.draw_expiry(rng);
        }
    }

    fn draw_expiry(&mut self, rng: &mut Rng) {
        let at = FAULTS_FROM + rng.below(20 * SECOND);
        let lifetime = rng.between(1_500 * MS, 6 * SECOND);
        self.certificates(at, CertificateAction::Renew(Some(lifetime)));
        self.certificates(at, CertificateAction::CopyCertificate(Hosts::All));
        self.certificates(at + lifetime + rng.below(6 * SECOND), CertificateAction::Renew(None));
        self.certificates(HEALED_AT - SECOND, CertificateAction::CopyCertificate(Hosts::All));
    }

    fn certificates(&mut self, at: Micros, action: CertificateAction) {
        if at < END {
            self.put(at, Action::Certificates(action));
        }
    }
}
