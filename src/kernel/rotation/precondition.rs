//! The conditions that every party (process or client of the cluster) must meet before a step of
//! `rotate-ca`. The command and the simulator both use them.

use biplane_model::Fingerprint;
use biplane_model::mutants::{self, Mutant};

use super::census::Census;
use crate::rotation::{Party, PartyKind};

/// The precondition of a step of a CA rotation.
#[derive(Clone, Debug)]
pub enum Gate {
    /// Before `prepare`: processes trust only these authorities, so the last rotation has reached
    /// every party.
    TrustOnly(Vec<Fingerprint>),
    /// Before `issue`: every party trusts the new authority.
    Trust(Fingerprint),
    /// Before `finish`: every party trusts the new authority, and presents no certificate that
    /// another authority has signed.
    Present(Fingerprint),
}

impl Gate {
    /// Returns a sentence for each party that does not meet the condition, except those named in
    /// `ignored`.
    pub fn stragglers(&self, census: &Census, ignored: &[String]) -> Vec<String> {
        let sentence = |reports: &[Party]| {
            let lag = reports.iter().find_map(|party| self.lag(party))?;
            let Party { kind, name, fault, .. } = reports.first()?;
            let fault = fault.as_ref().map(|why| format!(" (it rejects its changed files: {why})"));
            (!ignored.contains(name))
                .then(|| format!("{kind} {name} {lag}{}", fault.unwrap_or_default()))
        };
        census.reports().filter_map(sentence).collect()
    }

    fn lag(&self, party: &Party) -> Option<String> {
        let is_client = party.kind == PartyKind::Client;
        if party.trusts.is_none() && !is_client {
            return Some(match party.age_ms {
                Some(_) => {
                    "runs a version that does not report its authorities: upgrade it".to_owned()
                }
                None => "has not reported its authorities: start it, or upgrade it".to_owned(),
            });
        }
        let new = match self {
            Self::TrustOnly(bundle) => {
                let other = party.trusts.iter().flatten().find(|one| !bundle.contains(one))?;
                return (!is_client)
                    .then(|| format!("trusts {other}, which is not in ca.crt: if --authority is the current directory of this cluster, copy ca.crt to it"));
            }
            Self::Trust(new) | Self::Present(new) => new,
        };
        // A client reports its authorities only when it sends a request.
        let then = if is_client { ", and run any command with it" } else { "" };
        if party.trusts.as_ref().is_some_and(|trusts| !trusts.contains(new)) {
            return Some(format!("does not trust the new authority: copy ca.crt to it{then}"));
        }
        let old = party.signer.as_ref().is_some_and(|signer| signer != new)
            && !mutants::active(Mutant::M102OldAuthorityDropped);
        (old && matches!(self, Self::Present(_))).then(|| {
            format!("presents a certificate of the old authority: give it a new one{then}")
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn authority(digit: char) -> Fingerprint {
        digit.to_string().repeat(16).try_into().unwrap()
    }

    fn party_with(kind: PartyKind, age_ms: u64, trusts: &str, signer: Option<char>) -> Party {
        Party {
            age_ms: Some(age_ms),
            trusts: (!trusts.is_empty()).then(|| trusts.chars().map(authority).collect()),
            signer: signer.map(authority),
            ..Party::unheard(kind, "x")
        }
    }

    /// Returns whether `prepare`, `issue` and `finish` are refused, when authority 2 replaces 1.
    fn refused(reports: &[Party]) -> [bool; 3] {
        let mut census = Census::default();
        for party in reports {
            census.add(party.clone());
        }
        let old = authority('1');
        let new = authority('2');
        [Gate::TrustOnly(vec![old]), Gate::Trust(new.clone()), Gate::Present(new)].map(|gate| {
            assert!(gate.stragglers(&census, &["x".to_owned()]).is_empty());
            !gate.stragglers(&census, &[]).is_empty()
        })
    }

    #[test]
    fn rotation_step_is_refused_if_it_would_lock_party_out() {
        use PartyKind::{Agent, Client, Controller, Gateway};
        assert_eq!(refused(&[Party::unheard(Agent, "x")]), [true; 3]);
        assert_eq!(refused(&[party_with(Controller, 0, "", Some('1'))]), [true; 3]);
        assert_eq!(refused(&[party_with(Controller, 0, "1", Some('1'))]), [false, true, true]);
        assert_eq!(refused(&[party_with(Controller, 0, "12", Some('1'))]), [true, false, true]);
        assert_eq!(refused(&[party_with(Gateway, 0, "12", None)]), [true, false, false]);
        assert_eq!(refused(&[party_with(Client, 0, "", None)]), [false; 3]);
        assert_eq!(refused(&[party_with(Client, 0, "", Some('1'))]), [false, false, true]);
        assert_eq!(refused(&[party_with(Client, 0, "01", None)]), [false, true, true]);
    }

    #[test]
    fn newest_report_counts_and_worst_wins_ties() {
        let gateway = |age_ms, trusts| party_with(PartyKind::Gateway, age_ms, trusts, None);
        let unheard = Party::unheard(PartyKind::Gateway, "x");
        assert!(!refused(&[gateway(9, "1"), gateway(5, "12"), unheard])[1]);
        assert!(refused(&[gateway(5, "1"), gateway(9, "12")])[1]);
        assert!(refused(&[gateway(0, "12"), gateway(0, "1")])[1]);
    }
}
