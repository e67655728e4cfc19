//! Decides whether a reloaded certificate may replace the one that users get from a gateway's
//! listener or from the console.

use std::collections::BTreeSet;
use std::path::PathBuf;

use biplane_model::WallTime;
use rustls::pki_types::{CertificateDer, UnixTime};

use super::chain::Link;
use super::sites::Taken;

/// A certificate with its intermediates, and the file that they were read from.
#[derive(Clone, Debug)]
pub struct ServedChain {
    pub(super) file: PathBuf,
    pub(super) chain: Vec<CertificateDer<'static>>,
}

/// The reason why clients would reject a chain at present.
#[derive(Debug, thiserror::Error)]
pub enum ValidityError {
    #[error("a certificate in {} has expired ({until}): replace it with a valid one", file.display())]
    Expired { file: PathBuf, until: WallTime },
    #[error(
        "a certificate in {} is not valid before {from}, and will be loaded then; if that time has passed, check the clock of this host",
        file.display()
    )]
    NotValidYet { file: PathBuf, from: WallTime },
}

impl ServedChain {
    /// Compares two lists of a listener's certificates. Returns each chain of `new` that users
    /// would get instead of one of `old`, with that one: the chain of the same file, or else the
    /// first that served one of its names.
    pub fn replacements<'a>(new: &'a [Self], old: &'a [Self]) -> Vec<(&'a Self, &'a Self)> {
        let in_use = Self::presented(old);
        let with_predecessor = |(new, names): (&'a Self, BTreeSet<String>)| {
            if in_use.iter().any(|(old, had)| old.chain == new.chain && names.is_subset(had)) {
                return None;
            }
            let others = || in_use.iter().filter(|(old, _)| old.chain != new.chain);
            let same_file = others().find(|(old, _)| old.file == new.file);
            let found = same_file.or_else(|| others().find(|(_, had)| !had.is_disjoint(&names)));
            found.map(|(old, _)| (new, *old))
        };
        Self::presented(new).into_iter().filter_map(with_predecessor).collect()
    }

    /// Returns the chains of a list that some client gets, each with the names that it serves. A
    /// name belongs to the earliest chain of each kind of key, and the first chain is also the
    /// default.
    fn presented(chains: &[Self]) -> Vec<(&Self, BTreeSet<String>)> {
        let mut taken = Taken::default();
        let mut presented = Vec::new();
        for served in chains {
            let names = taken.claim(&served.chain);
            if presented.is_empty() || !names.is_empty() {
                presented.push((served, names));
            }
        }
        presented
    }

    /// Checks that users lose nothing if this chain replaces `old`.
    ///
    /// # Errors
    /// Fails if `old` is valid at `now`, and this chain is not.
    pub fn may_replace(&self, old: &Self, now: UnixTime) -> Result<(), ValidityError> {
        if old.check_dates(now).is_ok() { self.check_dates(now) } else { Ok(()) }
    }

    /// Logs a warning if `old` came with an intermediate and this chain does not. That is no error,
    /// because a root may have issued the new certificate.
    pub fn warn_of_lost_intermediate(&self, old: &Self) {
        if old.has_intermediate() && !self.has_intermediate() {
            tracing::warn!(
                "{} lacks the intermediate of its certificate, unlike the chain that it replaces: append the intermediate, or clients that trust only the root will reject it",
                self.file.display()
            );
        }
    }

    fn check_dates(&self, now: UnixTime) -> Result<(), ValidityError> {
        let now = WallTime(now.as_secs().saturating_mul(1000));
        let links = Link::all(&self.chain);
        for &Link { from, until, .. } in Link::needed(&links) {
            if until < now {
                return Err(ValidityError::Expired { file: self.file.clone(), until });
            }
            if now < from {
                return Err(ValidityError::NotValidYet { file: self.file.clone(), from });
            }
        }
        Ok(())
    }

    fn has_intermediate(&self) -> bool {
        let links = Link::all(&self.chain);
        links.first().and_then(|leaf| leaf.path(&links).nth(1)).is_some_and(|it| !it.is_root())
    }
}

#[cfg(test)]
mod tests {
    use std::ops::Range;
    use std::time::Duration;

    use rcgen::{CertificateParams, DnType, Issuer, KeyPair, date_time_ymd};

    use super::*;

    fn params(name: &str, years: Range<i32>) -> CertificateParams {
        let mut params = CertificateParams::new([name.to_owned()]).unwrap();
        params.distinguished_name.push(DnType::CommonName, name);
        params.not_before = date_time_ymd(years.start, 1, 1);
        params.not_after = date_time_ymd(years.end, 1, 1);
        params
    }

    /// Returns a chain for `name` in which the leaf and the intermediate are valid in these years.
    fn served(name: &str, leaf: Range<i32>, intermediate: Range<i32>) -> ServedChain {
        let key = || KeyPair::generate().unwrap();
        let root = Issuer::new(params("root", 2000..2100), key());
        let (issuing, issuing_key) = (params("issuing", intermediate), key());
        let second = issuing.signed_by(&issuing_key, &root).unwrap();
        let first = params(name, leaf).signed_by(&key(), &Issuer::new(issuing, issuing_key));
        ServedChain { file: name.into(), chain: vec![first.unwrap().into(), second.into()] }
    }

    fn summer_of(year: i32) -> UnixTime {
        let seconds = date_time_ymd(year, 7, 1).unix_timestamp().unsigned_abs();
        UnixTime::since_unix_epoch(Duration::from_secs(seconds))
    }

    #[test]
    fn valid_chain_is_replaced_only_by_a_valid_one() {
        let old = served("shop", 2020..2040, 2000..2100);
        for (leaf, intermediate, year, accepted) in [
            (2020..2050, 2000..2100, 2030, true),
            (2020..2025, 2000..2100, 2030, false),
            (2020..2050, 2000..2025, 2030, false),
            (2035..2050, 2000..2100, 2030, false),
            (2035..2050, 2000..2100, 2035, true),
            (2020..2025, 2000..2100, 2045, true),
        ] {
            let result = served("shop", leaf, intermediate).may_replace(&old, summer_of(year));
            assert_eq!(result.is_ok(), accepted, "{year}: {result:?}");
        }
    }

    #[test]
    fn predecessor_has_the_same_file_or_name() {
        let fresh = |name| served(name, 2020..2040, 2000..2100);
        let in_use = [fresh("api"), fresh("shop")];
        let replaced = |new: ServedChain| {
            ServedChain::replacements(&[new], &in_use).first().map(|(_, old)| old.file.clone())
        };
        assert_eq!(
            replaced(ServedChain { file: "new".into(), ..fresh("shop") }),
            Some("shop".into())
        );
        assert_eq!(
            replaced(ServedChain { file: "api".into(), ..fresh("www") }),
            Some("api".into())
        );
        assert_eq!((replaced(fresh("www")), replaced(in_use[1].clone())), (None, None));
    }

    #[test]
    fn chain_replaces_an_earlier_one_of_its_name_only_when_that_leaves_the_list() {
        let current = served("shop", 2020..2040, 2000..2100);
        let next = ServedChain { file: "next".into(), ..served("shop", 2035..2050, 2000..2100) };
        let both = [current, next];
        let (current, next) = both.split_at(1);
        assert!(ServedChain::replacements(&both, current).is_empty());
        let [(new, old)] = ServedChain::replacements(next, &both)[..] else { panic!() };
        assert!(new.may_replace(old, summer_of(2030)).is_err());
    }

    #[test]
    fn leaf_alone_has_no_intermediate() {
        let mut shop = served("shop", 2020..2040, 2000..2100);
        assert!(shop.has_intermediate());
        shop.chain.pop();
        assert!(!shop.has_intermediate());
    }
}
