//! Finds out when the certificates of a chain expire. The earliest expiry is that of the chain.

use std::iter::successors;
use std::path::Path;
use std::time::Duration;

use biplane_model::{Expiry, WallTime, WatchedCertificate};
use rustls::pki_types::CertificateDer;
use x509_parser::extensions::{GeneralName, ParsedExtension};
use x509_parser::time::ASN1Time;

use super::pem::certificates;

/// Maximum number of authorities above a certificate that are watched.
const ISSUERS_MAX: usize = 8;
/// Maximum length of a certificate's name in a message, in characters.
const NAME_CHARS: usize = 64;

/// The fields of a certificate that link it to its issuer and limit its life.
pub(super) struct Link {
    /// Its first DNS name, or else its common name.
    name: String,
    subject: Vec<u8>,
    issuer: Vec<u8>,
    key_id: Option<Vec<u8>>,
    issuer_key_id: Option<Vec<u8>>,
    lifetime: Duration,
    pub(super) from: WallTime,
    pub(super) until: WallTime,
    /// Its position in the list that it came from.
    pub(super) position: usize,
}

impl Link {
    fn parse(position: usize, der: &CertificateDer<'_>) -> Option<Self> {
        let (_, parsed) = x509_parser::parse_x509_certificate(der).ok()?;
        let seconds = |at: ASN1Time| u64::try_from(at.timestamp()).unwrap_or_default();
        let from = seconds(parsed.validity().not_before);
        let until = seconds(parsed.validity().not_after);
        let (mut key_id, mut issuer_key_id, mut dns_name) = (None, None, None);
        for extension in parsed.extensions() {
            match extension.parsed_extension() {
                ParsedExtension::SubjectKeyIdentifier(id) => key_id = Some(id.0.to_vec()),
                ParsedExtension::AuthorityKeyIdentifier(id) => {
                    issuer_key_id = id.key_identifier.as_ref().map(|id| id.0.to_vec());
                }
                ParsedExtension::SubjectAlternativeName(names) => {
                    dns_name = names.general_names.iter().find_map(|name| match name {
                        GeneralName::DNSName(name) => Some(*name),
                        _ => None,
                    });
                }
                _ => {}
            }
        }
        let subject = parsed.subject();
        let common_name = subject.iter_common_name().find_map(|name| name.as_str().ok());
        let name = dns_name.or(common_name).map_or_else(|| subject.to_string(), str::to_owned);
        Some(Self {
            name: name.chars().filter(|c| !c.is_control()).take(NAME_CHARS).collect(),
            subject: subject.as_raw().to_vec(),
            issuer: parsed.issuer().as_raw().to_vec(),
            key_id,
            issuer_key_id,
            lifetime: Duration::from_secs(until.saturating_sub(from)),
            from: WallTime(from.saturating_mul(1000)),
            until: WallTime(until.saturating_mul(1000)),
            position,
        })
    }

    /// Parses the certificates, and leaves out those that are malformed.
    pub(super) fn all<'a, 'der: 'a>(
        list: impl IntoIterator<Item = &'a CertificateDer<'der>>,
    ) -> Vec<Self> {
        list.into_iter().enumerate().filter_map(|(at, der)| Self::parse(at, der)).collect()
    }

    /// Returns the certificates of a chain whose dates matter. Clients use their own copy of a root.
    pub(super) fn needed(chain: &[Self]) -> impl Iterator<Item = &Self> {
        let path = chain.first().into_iter().flat_map(|leaf| leaf.path(chain));
        path.filter(|it| it.position == 0 || !it.is_root())
    }

    pub(super) fn is_root(&self) -> bool {
        self.subject == self.issuer
    }

    /// Returns this certificate and its issuers among `known`, in the order of the chain. If an
    /// authority has two certificates, such as the old and the renewed one, it takes the one that
    /// expires later.
    pub(super) fn path<'a>(&'a self, known: &'a [Self]) -> impl Iterator<Item = &'a Self> {
        let issuer = move |child: &&'a Self| {
            let issued = |parent: &&Self| {
                let ids = parent.key_id.as_ref().zip(child.issuer_key_id.as_ref());
                parent.subject == child.issuer && ids.is_none_or(|(own, named)| own == named)
            };
            let found = known.iter().filter(issued).max_by_key(|parent| parent.until);
            found.filter(|_| !child.is_root())
        };
        successors(Some(self), issuer).take(1 + ISSUERS_MAX)
    }

    /// Returns this certificate's expiry as an authority. `issued` is the lifetime of a certificate
    /// that it has signed: the authority's alarm gives at least as much notice as that one's.
    fn as_authority(&self, issued: Duration) -> Expiry {
        Expiry::new(self.until, self.lifetime.max(issued), Some(self.name.clone()))
    }
}

/// Returns the expiry of the first certificate in `links`, followed by those of its issuers.
pub(super) fn expiries(links: &[Link]) -> Vec<Expiry> {
    let Some(own) = links.first().filter(|link| link.position == 0) else { return Vec::new() };
    let issuers = own.path(links).skip(1).map(|issuer| issuer.as_authority(own.lifetime));
    [Expiry::new(own.until, own.lifetime, None)].into_iter().chain(issuers).collect()
}

/// Returns the earliest expiry among the leaf of a chain and its issuers in that chain.
pub fn chain_ends(chain: &[CertificateDer<'_>]) -> Option<WallTime> {
    first_to_expire(chain).map(|it| it.until)
}

/// Like [`chain_ends`], together with the time at which that expiry raises an alarm.
pub fn first_to_expire(chain: &[CertificateDer<'_>]) -> Option<Expiry> {
    expiries(&Link::all(chain)).into_iter().min_by_key(|it| it.until)
}

/// Returns when a third of the first certificate's lifetime is left. That is before its alarm begins.
pub fn renewal_time(chain: &[CertificateDer<'_>]) -> Option<WallTime> {
    let Link { from, until, .. } = Link::parse(0, chain.first()?)?;
    Some(WallTime(until.0 - until.0.saturating_sub(from.0) / 3))
}

pub(super) fn watched(used_by: &str, file: &Path, found: Vec<Expiry>) -> Vec<WatchedCertificate> {
    let file = file.display().to_string();
    let one =
        |expiry| WatchedCertificate { used_by: used_by.to_owned(), file: file.clone(), expiry };
    found.into_iter().map(one).collect()
}

/// Returns the certificates to watch in the chain of a gateway's listener. Empty if the file cannot
/// be read.
pub fn watch_listener(file: &Path) -> Vec<WatchedCertificate> {
    let links = Link::all(&certificates(file).unwrap_or_default());
    let name = links.first().map_or("", |own| own.name.as_str());
    watched(&format!("listener {name}"), file, expiries(&links))
}

/// Returns the authority to watch in a file of trusted authorities: the one that expires last,
/// because bundles often keep old ones. Empty if the file cannot be read.
pub fn watch_bundle(used_by: &str, file: &Path) -> Vec<WatchedCertificate> {
    let links = Link::all(&certificates(file).unwrap_or_default());
    let last = links.iter().max_by_key(|link| link.until);
    watched(used_by, file, Vec::from_iter(last.map(|link| link.as_authority(Duration::ZERO))))
}
