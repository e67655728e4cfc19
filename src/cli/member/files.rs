//! Writes the files of a controller that is new or is moving to another address.

use std::fs;
use std::path::{Path, PathBuf};

use biplane_kernel::ledger::{Cluster, Member};
use biplane_model::{Lineage, MemberName};
use biplane_net::identity::{Issued, OwnCertificate, TlsFiles};
use biplane_storage::{BIRTH_TOKEN_FILE, join_token, with_lineage};

use super::outside::{self, OutsideArgs};
use crate::Context;
use crate::certificate::authority_dir::{self, BUNDLE, KEY, PUBLIC, SECRET};
use crate::certificate::incompatible_controllers;
use crate::client::client_dir::DirSources;
use crate::client::reach;
use crate::client::reach::Reach;
use crate::exit::Failure;
use crate::setup::controller_file;
use crate::setup::init::{NO_TOKENS, hosts_of, node_toml};
use crate::setup::new_cluster::entropy;
use crate::token::{day_of, in_days};

/// The controller's certificate, in the directory of its files.
pub(super) const CONTROLLER_CERTIFICATE: &str = "member.crt";
/// The controller's key, in the same directory.
pub(super) const CONTROLLER_KEY: &str = "member.key";

/// Where the files go, and who signs the certificate.
#[derive(Debug, clap::Args)]
pub(super) struct FileArgs {
    /// Directory for the controller's files. It must be missing or empty, except for the files of an outside CA
    #[arg(long, value_name = "DIR")]
    pub(super) out: PathBuf,
    /// Directory with ca.crt and ca.key, as `biplane init` wrote them [default: the current one, then the client's]
    #[arg(long, value_name = "DIR")]
    authority: Option<PathBuf>,
    /// Lifetime of the certificate in days
    #[arg(long, value_name = "N", default_value_t = 3650, value_parser = clap::value_parser!(u16).range(1..=36_500))]
    days: u16,
    #[command(flatten)]
    outside: OutsideArgs,
}

impl FileArgs {
    /// Locates the CA's directory, and checks that its certificate and key can be read. With an
    /// outside CA, the directory only supplies defaults.
    pub(super) fn authority(&self, context: &Context) -> Result<PathBuf, Failure> {
        let client = DirSources::of_this_process(context.shared.dir.clone()).directory().ok();
        if self.outside.is_used() {
            return Ok(self.authority.clone().or(client).unwrap_or_else(|| PathBuf::from(".")));
        }
        let mut usual = [PathBuf::from(".")].into_iter().chain(client);
        let dir = self.authority.clone().or_else(|| usual.find(|dir| dir.join(KEY).exists()));
        let dir = dir.ok_or_else(|| {
            Failure::failed(
                "the controller needs a certificate, and ca.key is not in the current directory or the client's",
                "name the directory that `biplane init` wrote: --authority DIR. With an outside CA, use --request or --certificate",
            )
        })?;
        authority_dir::open(&dir).map(|_| dir)
    }

    /// With `--request`, writes a key and its signing request. Returns whether it did.
    pub(super) fn write_request(
        &self,
        cluster: &Cluster,
        controller: &Member,
        context: &Context,
    ) -> Result<bool, Failure> {
        if self.outside.request {
            self.check_empty()?;
            outside::write_request(&self.out, cluster, controller, context)?;
        }
        Ok(self.outside.request)
    }

    /// Writes the cluster file, the key and the certificate.
    pub(super) fn write(
        &self,
        authority: &Path,
        cluster: &Cluster,
        controller: &Member,
        text: &str,
    ) -> Result<(), Failure> {
        self.check_empty()?;
        let (bundle, issued) = match self.outside.files(&self.out, authority) {
            Some(files) => {
                outside::check(&files, cluster, controller)?;
                let certificate = reach::read(&files.certificate)?;
                (reach::read(&files.ca)?, Issued { certificate, key: reach::read(&files.key)? })
            }
            None => self.issue(authority, cluster, controller)?,
        };
        let files = [
            ("cluster.toml", text, PUBLIC),
            (BUNDLE, bundle.as_str(), PUBLIC),
            (CONTROLLER_KEY, issued.key.as_str(), SECRET),
            (CONTROLLER_CERTIFICATE, issued.certificate.as_str(), PUBLIC),
        ];
        authority_dir::replace(&self.out, &files)
    }

    /// Returns the authority's bundle, and a new key with its certificate.
    fn issue(
        &self,
        authority: &Path,
        cluster: &Cluster,
        controller: &Member,
    ) -> Result<(String, Issued), Failure> {
        let authority = authority_dir::open(authority)?;
        let hosts = hosts_of(controller.api_address.as_ref(), &controller.member_address);
        let until = day_of(in_days(self.days));
        let issued = authority.issue_member(
            cluster.name.as_str(),
            controller.name.as_str(),
            &hosts,
            until,
        )?;
        authority_dir::granted_until(&authority, until);
        Ok((authority.issued.certificate, issued))
    }

    fn check_empty(&self) -> Result<(), Failure> {
        let mut entries = fs::read_dir(&self.out).into_iter().flatten().flatten();
        if entries.all(|entry| self.outside.is_input_file(&self.out, &entry.path())) {
            return Ok(());
        }
        let what = format!("{} is not empty", self.out.display());
        Err(Failure::failed(what, "name a new directory with --out"))
    }

    /// Checks that the other controllers would accept the written certificate, and removes the
    /// files if not. `old` names the controller being replaced or moved, which is not counted.
    pub(super) async fn check_trusted(
        &self,
        reach: &Reach,
        authority: &Path,
        old: &MemberName,
    ) -> Result<(), Failure> {
        let [ca, certificate, key] =
            [BUNDLE, CONTROLLER_CERTIFICATE, CONTROLLER_KEY].map(|name| self.out.join(name));
        let own = OwnCertificate::read(&TlsFiles { ca, certificate, key })?;
        let mut strangers = incompatible_controllers(reach, &own).await;
        strangers.retain(|name| name != old.as_str());
        if strangers.is_empty() {
            return Ok(());
        }
        self.remove();
        if self.outside.is_used() {
            return Err(Failure::failed(
                format!(
                    "controller {} and the new certificate do not share a CA, so nothing was changed",
                    strangers.join(", ")
                ),
                "add the outside CA to ca.crt of every controller, and pass that file with --ca; `biplane certificate list` shows what each trusts",
            ));
        }
        Err(Failure::failed(
            format!(
                "the CA in {} is not that of controller {}, so nothing was changed",
                authority.display(),
                strangers.join(", ")
            ),
            "name the current directory of this cluster's CA with --authority; `biplane certificate list` shows what each controller trusts",
        ))
    }

    /// Writes the extra files that a new controller needs: `controller.toml`, `tokens`, and the token
    /// that permits its first start.
    pub(super) fn write_new(
        &self,
        controller: &Member,
        tokens: &str,
        lineage: Lineage,
    ) -> Result<(), Failure> {
        let node = node_toml(&controller.name, "cluster.toml");
        authority_dir::replace(
            &self.out,
            &[(controller_file::NAME, &node, PUBLIC), ("tokens", tokens, SECRET)],
        )?;
        let token = with_lineage(&join_token(&entropy(16)[..16], controller.id), lineage) + "\n";
        authority_dir::replace(&self.out.join("data"), &[(BIRTH_TOKEN_FILE, &token, SECRET)])
    }

    /// Removes the written files after the change has failed. The inputs for an outside CA, such as
    /// the key and the signed certificate, stay, because this command cannot create them again.
    pub(super) fn remove(&self) {
        let data = self.out.join("data");
        let names = [
            "cluster.toml",
            BUNDLE,
            CONTROLLER_KEY,
            CONTROLLER_CERTIFICATE,
            controller_file::NAME,
            "tokens",
        ];
        for file in
            names.map(|name| self.out.join(name)).into_iter().chain([data.join(BIRTH_TOKEN_FILE)])
        {
            if !self.outside.is_input_file(&self.out, &file) {
                // Errors are ignored, because leftover files are unusable.
                let _ = fs::remove_file(file);
            }
        }
        let _ = (fs::remove_dir(data), fs::remove_dir(&self.out));
    }
}

/// Returns the `tokens` file for a new controller. A cluster's initial tokens are stored in this
/// file on each controller, not in the log, so the new controller would otherwise reject them.
pub(super) fn tokens(
    named: Option<&Path>,
    authority: &Path,
    cluster: &Cluster,
    new: &Member,
) -> Result<String, Failure> {
    if new.api_address.is_none() {
        return Ok(NO_TOKENS.to_owned());
    }
    let known =
        cluster.serving().map(|controller| authority.join(controller.name.as_str()).join("tokens"));
    let file = named.map(Path::to_owned).or_else(|| known.into_iter().find(|file| file.is_file()));
    reach::read(&file.ok_or_else(|| {
        Failure::failed(
            format!(
                "the new controller needs the file `tokens`, and {} has none",
                authority.display()
            ),
            "copy it from a running controller, and name it with --tokens FILE",
        )
    })?)
}
