//! Certificates without cryptography: an authority is a number, and a certificate names its signer and its end.

use std::collections::BTreeSet;

use biplane_kernel::domain::labelled;

use super::queue::Micros;

/// What a person does with certificates.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CertificateAction {
    /// Runs the next step of `rotate-ca`, which refuses while a party lags.
    Rotate,
    /// Makes new certificates in the authority's directory. They last this long, or for the whole run.
    Renew(Option<Micros>),
    /// Copies `ca.crt` from there.
    CopyBundle(Hosts),
    /// Copies the newest certificate of each of these from there.
    CopyCertificate(Hosts),
}

impl CertificateAction {
    /// The place of the one controller or observer that gets a file.
    pub const fn member(self) -> Option<usize> {
        match self {
            Self::CopyBundle(Hosts::Member(to)) | Self::CopyCertificate(Hosts::Member(to)) => {
                Some(to)
            }
            Self::CopyBundle(_) | Self::CopyCertificate(_) | Self::Rotate | Self::Renew(_) => None,
        }
    }
}

/// Where a file is copied.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Hosts {
    /// To a controller or an observer, by its place in the cluster file.
    Member(usize),
    /// To all gateways.
    Gateways,
    /// To all agents.
    Agents,
    /// To every party.
    All,
}

labelled! {
    /// A step of `rotate-ca`.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum Step {
        /// A new authority joins the bundle.
        Prepare = "prepare",
        /// It signs new certificates.
        Issue = "issue",
        /// The old authority leaves the bundle.
        Finish = "finish",
    }
}

/// The certificate of a controller or an observer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Certificate {
    /// The authority that signed it.
    pub signer: u32,
    /// The true time at which it expires.
    pub until: Micros,
}

/// The files of one party.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Files {
    /// The authorities in `ca.crt`.
    pub bundle: BTreeSet<u32>,
    /// Gateways and agents have a token instead.
    pub certificate: Option<Certificate>,
}

impl Files {
    /// Whether a process with these files accepts what a process with `theirs` presents at `now`.
    pub fn accepts(&self, theirs: &Self, now: Micros) -> bool {
        theirs.certificate.is_none_or(|it| self.bundle.contains(&it.signer) && now < it.until)
    }
}

/// A controller, an observer, all gateways or all agents.
#[derive(Clone, Debug)]
pub struct Party {
    /// For people.
    pub name: String,
    /// What it would start with.
    pub on_disk: Files,
    /// What its process uses.
    pub loaded: Files,
}
