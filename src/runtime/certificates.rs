//! The certificates of a controller or an observer, reloaded when their files change.

use std::sync::Arc;

use biplane_net::identity::{
    ApiTls, Current, IdentityError, MemberTls, OwnCertificate, TlsFiles, key_is_exposed,
};

use crate::clock::Clock;
use crate::reload::keep_loading;

/// The current TLS settings. Clones share them.
#[derive(Clone, Debug)]
pub struct Certificates {
    files: TlsFiles,
    /// The DNS names and IP addresses that a new certificate must have.
    names: Vec<String>,
    /// Whether this process accepts connections, and so needs a server certificate.
    serves: bool,
    pub(super) own: Current<Arc<OwnCertificate>>,
    pub(super) member: Current<MemberTls>,
    pub(super) api: Current<ApiTls>,
    pub(super) follow: Current<Arc<rustls::ClientConfig>>,
    /// The reason why changed files were rejected, if they were.
    pub(super) fault: Current<Option<String>>,
}

impl Certificates {
    /// Reads the files at startup. A later certificate must keep those of `names` that this one
    /// has. An expired certificate is accepted here, so that the process runs and waits for a new
    /// one.
    pub(super) fn read(
        files: TlsFiles,
        mut names: Vec<String>,
        serves: bool,
    ) -> Result<Self, IdentityError> {
        let own = OwnCertificate::read(&files)?;
        let tls = own.tls()?;
        warn_if_exposed(&files);
        if let Err(why) = own.check(&files, serves, Clock.wall()) {
            tracing::error!("{why}");
        }
        names.retain(|name| own.is_for(name));
        Ok(Self {
            files,
            names,
            serves,
            own: Current::new(Arc::new(own)),
            member: Current::new(tls.member),
            api: Current::new(tls.api),
            follow: Current::new(tls.follow),
            fault: Current::new(None),
        })
    }

    /// Reloads the files whenever they change. Runs until the future is dropped.
    pub(super) async fn keep_current(self) {
        keep_loading(self.fault.clone(), move || self.load()).await;
    }

    /// Loads the files and replaces all settings. On an error, none is replaced.
    fn load(&self) -> Result<(), String> {
        let own = OwnCertificate::read(&self.files).map_err(|error| error.to_string())?;
        if own == *self.own.get() {
            return Ok(());
        }
        let certificate = self.files.certificate.display();
        let key = self.files.key.display();
        if let Some(name) = self.names.iter().find(|name| !own.is_for(name)) {
            return Err(format!(
                "{certificate} is not a certificate for {name}: copy the one that `biplane certificate renew` made for this process. If its address has changed, renew with the current cluster file: --cluster-file FILE"
            ));
        }
        own.check(&self.files, self.serves, Clock.wall()).map_err(|error| error.to_string())?;
        let tls = own.tls().map_err(|_| {
            format!("{key} is not the key of {certificate}: copy both from the same directory")
        })?;
        warn_if_exposed(&self.files);
        self.member.set(tls.member);
        self.api.set(tls.api);
        self.follow.set(tls.follow);
        let until = own.until();
        let authorities = own.trust().fingerprints().len();
        let signer = own.signer();
        self.own.set(Arc::new(own));
        tracing::info!(
            until = until.map(tracing::field::display),
            signer = signer.map(tracing::field::display),
            authorities,
            "certificates reloaded"
        );
        Ok(())
    }
}

fn warn_if_exposed(files: &TlsFiles) {
    if key_is_exposed(&files.key) {
        let key = files.key.display();
        tracing::warn!(
            "every user of this machine can read {key}: run `chmod 600` on it, and treat it as compromised"
        );
    }
}
