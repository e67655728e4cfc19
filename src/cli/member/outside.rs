//! Gives a controller a certificate from an outside CA, whose key Biplane does not have.

use std::path::{Path, PathBuf};

use biplane_kernel::ledger::{Cluster, Member};
use biplane_net::identity::{OwnCertificate, SigningRequest, TlsFiles, member_server_name};
use biplane_runtime::clock::Clock;

use super::files::CONTROLLER_KEY;
use crate::certificate::authority_dir::{self, BUNDLE, PUBLIC, SECRET};
use crate::exit::Failure;
use crate::setup::init::hosts_of;
use crate::{Context, print, print_json};

/// The file with the signing request.
const REQUEST: &str = "member.csr";

/// The options for an outside CA.
#[derive(Debug, clap::Args)]
pub(super) struct OutsideArgs {
    /// Only write a key and a signing request for an outside CA. Then repeat the command with --certificate
    #[arg(long, conflicts_with_all = ["certificate", "days"])]
    pub(super) request: bool,
    /// Certificate from an outside CA, followed by its intermediates. Then ca.key is not needed
    #[arg(long, value_name = "FILE", conflicts_with = "days")]
    certificate: Option<PathBuf>,
    /// Key of that certificate [default: the one that --request wrote]
    #[arg(long, value_name = "FILE", requires = "certificate")]
    key: Option<PathBuf>,
    /// Authorities that the controller trusts [default: ca.crt in the authority's directory, or in the client's]
    #[arg(long, value_name = "FILE", requires = "certificate")]
    ca: Option<PathBuf>,
}

impl OutsideArgs {
    pub(super) const fn is_used(&self) -> bool {
        self.request || self.certificate.is_some()
    }

    /// Returns the paths of the certificate, its key and the CA bundle, if `--certificate` is
    /// given.
    pub(super) fn files(&self, out: &Path, authority: &Path) -> Option<TlsFiles> {
        Some(TlsFiles {
            certificate: self.certificate.clone()?,
            key: self.key.clone().unwrap_or_else(|| out.join(CONTROLLER_KEY)),
            ca: self.ca.clone().unwrap_or_else(|| authority.join(BUNDLE)),
        })
    }

    /// Returns whether `file` is one of the command's inputs, which the user may keep in `out`.
    pub(super) fn is_input_file(&self, out: &Path, file: &Path) -> bool {
        let (Some(certificate), Ok(file)) = (&self.certificate, file.canonicalize()) else {
            return false;
        };
        let key = self.key.clone().unwrap_or_else(|| out.join(CONTROLLER_KEY));
        let inputs = [certificate.clone(), key, out.join(REQUEST)];
        inputs.iter().chain(&self.ca).any(|input| input.canonicalize().is_ok_and(|it| it == file))
    }
}

/// Writes a new key and its signing request into `out`, and says how to go on.
pub(super) fn write_request(
    out: &Path,
    cluster: &Cluster,
    controller: &Member,
    context: &Context,
) -> Result<(), Failure> {
    let hosts = hosts_of(controller.api_address.as_ref(), &controller.member_address);
    let made = SigningRequest::for_member(cluster.name.as_str(), controller.name.as_str(), &hosts)?;
    authority_dir::replace(
        out,
        &[(CONTROLLER_KEY, &made.key, SECRET), (REQUEST, &made.request, PUBLIC)],
    )?;
    let request = out.join(REQUEST);
    if context.shared.json {
        return print_json(
            &serde_json::json!({ "request": request, "key": out.join(CONTROLLER_KEY) }),
        );
    }
    print(&format!(
        "wrote {} and its key. The cluster has not changed.\n\
         Have it signed for server and client authentication, with these names: {}\n\
         Then repeat this command with --certificate FILE instead of --request.\n",
        request.display(),
        needed_names(cluster, controller).join(", "),
    ));
    Ok(())
}

/// Returns the names by which controllers and clients know a controller.
fn needed_names(cluster: &Cluster, controller: &Member) -> Vec<String> {
    let own = member_server_name(controller.name.as_str(), cluster.name.as_str());
    let api = controller.api_address.as_ref().map(|address| address.endpoint().host);
    [own].into_iter().chain(api).collect()
}

/// Checks that the key fits the certificate, that the certificate has the names of `member`, and
/// that a peer with the same CA bundle would accept it now.
pub(super) fn check(
    files: &TlsFiles,
    cluster: &Cluster,
    controller: &Member,
) -> Result<(), Failure> {
    let names = needed_names(cluster, controller);
    let next = format!(
        "the certificate needs the names {}, server and client authentication, and its intermediates after it. \
         --key names its key, and --ca its root",
        names.join(" and ")
    );
    let refused = |why: String| Failure::failed(format!("{why}; nothing was changed"), &next);
    let certificate = files.certificate.display();
    let own = OwnCertificate::read(files).map_err(|error| refused(error.without_advice()))?;
    if own.tls().is_err() {
        return Err(refused(format!("{} is not the key of {certificate}", files.key.display())));
    }
    if let Some(name) = names.iter().find(|name| !own.is_for(name)) {
        return Err(refused(format!("{certificate} is not a certificate for {name}")));
    }
    own.check(files, true, Clock.wall()).map_err(|error| refused(error.without_advice()))
}
