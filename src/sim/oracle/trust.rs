//! Oracle for CA rotation: every party trusts the signer of every certificate, both in its loaded
//! files and on disk. No reload or restart can then lock a party out.

use super::{Finding, Oracle};
use crate::certificates::Party;

#[derive(Clone, Debug)]
pub(super) struct Trust;

impl Oracle for Trust {
    fn name(&self) -> &'static str {
        "trust"
    }

    fn trusts(&mut self, parties: &[Party]) -> Finding {
        let all =
            || parties.iter().flat_map(|it| [(&it.name, &it.on_disk), (&it.name, &it.loaded)]);
        let signers = all().filter_map(|(name, files)| Some((name, files.certificate?.signer)));
        for (name, signer) in signers {
            if let Some((other, _)) = all().find(|(_, files)| !files.bundle.contains(&signer)) {
                return Err(format!(
                    "{name} has a certificate of authority {signer}, which is not in the ca.crt of {other}"
                ));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::certificates::{Certificate, Files};

    #[test]
    fn detects_signer_missing_from_loaded_or_stored_bundle() {
        let files = |bundle: &[u32], signer| Files {
            bundle: bundle.iter().copied().collect(),
            certificate: Some(Certificate { signer, until: 0 }),
        };
        let party = |on_disk, loaded| Party { name: "a".to_owned(), on_disk, loaded };
        let beside_old =
            |other| Trust.trusts(&[party(files(&[1, 2], 1), files(&[1, 2], 1)), other]);
        assert_eq!(beside_old(party(files(&[1, 2], 2), files(&[1, 2], 1))), Ok(()));
        assert!(beside_old(party(files(&[2], 2), files(&[1, 2], 2))).is_err());
        assert!(beside_old(party(files(&[1, 2], 2), files(&[1], 1))).is_err());
    }
}
