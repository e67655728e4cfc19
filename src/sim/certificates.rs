//! Models certificates without cryptography. A CA is a number, and a certificate has a signer and
//! an expiry.

use std::collections::BTreeSet;

use biplane_model::labelled;

use super::queue::Micros;

/// An operator's action on certificates.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CertificateAction {
    /// Runs the next step of `rotate-ca`, which refuses while a party lags behind.
    Rotate,
    /// Issues new certificates in the CA's directory. They are valid for this long, or with `None`
    /// for the whole run.
    Renew(Option<Micros>),
    /// Copies `ca.crt` from the CA's directory to these hosts.
    CopyBundle(Hosts),
    /// Copies each host's newest certificate from the CA's directory.
    CopyCertificate(Hosts),
}

impl CertificateAction {
    /// Returns the index of the receiver, if the action copies a file to a single controller or
    /// observer.
    pub const fn member(self) -> Option<usize> {
        match self {
            Self::CopyBundle(Hosts::Member(to)) | Self::CopyCertificate(Hosts::Member(to)) => {
                Some(to)
            }
            Self::CopyBundle(_) | Self::CopyCertificate(_) | Self::Rotate | Self::Renew(_) => None,
        }
    }
}

/// The hosts that receive a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Hosts {
    /// One controller or observer, by its index in the cluster file.
    Member(usize),
    /// All gateways.
    Gateways,
    /// All agents.
    Agents,
    /// Every party.
    All,
}

labelled! {
    /// A step of `rotate-ca`.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum Step {
        /// A new CA joins the bundle.
        Prepare = "prepare",
        /// The new CA signs new certificates.
        Issue = "issue",
        /// The old CA leaves the bundle.
        Finish = "finish",
    }
}

/// The certificate of a controller or an observer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Certificate {
    /// The CA that signed the certificate.
    pub signer: u32,
    /// The expiry, in true time.
    pub until: Micros,
}

/// The certificate files of one party.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Files {
    /// The CAs in `ca.crt`.
    pub bundle: BTreeSet<u32>,
    /// `None` for gateways and agents, which use a token.
    pub certificate: Option<Certificate>,
}

impl Files {
    /// Returns whether a process with these files accepts the certificate in `theirs` at `now`.
    pub fn accepts(&self, theirs: &Self, now: Micros) -> bool {
        theirs.certificate.is_none_or(|it| self.bundle.contains(&it.signer) && now < it.until)
    }
}

/// A controller, an observer, all gateways or all agents.
#[derive(Clone, Debug)]
pub struct Party {
    /// The display name.
    pub name: String,
    /// The files on disk, which a new process would load.
    pub on_disk: Files,
    /// The files that the running process uses.
    pub loaded: Files,
}
