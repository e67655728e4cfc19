//! The certificate that a controller presents to browsers, reloaded when its files change.

use biplane_model::WatchedCertificate;
use biplane_net::identity::{CompanyError, CompanyFiles, CompanyTls, Current};
use rustls::pki_types::UnixTime;

use crate::clock::Clock;
use crate::reload::keep_loading;

/// The console's current TLS settings. Clones share them.
#[derive(Clone, Debug)]
pub struct ConsoleCertificate {
    files: CompanyFiles,
    pub(crate) tls: Current<CompanyTls>,
    /// The reason why changed files were rejected, if they were.
    pub(crate) fault: Current<Option<String>>,
}

impl ConsoleCertificate {
    /// Reads the files at startup.
    ///
    /// # Errors
    ///
    /// Fails if the files are unusable.
    pub fn read(files: CompanyFiles) -> Result<Self, CompanyError> {
        let tls = CompanyTls::read(&files)?;
        if tls.until().is_some_and(|until| until <= Clock.wall()) {
            let file = files.certificate.display();
            tracing::error!("{file} has expired: browsers will warn until you replace it");
        }
        Ok(Self { files, tls: Current::new(tls), fault: Current::new(None) })
    }

    /// Reloads the files whenever they change. Runs until the future is dropped.
    pub(crate) async fn keep_current(self) {
        keep_loading(self.fault.clone(), move || self.load()).await;
    }

    fn load(&self) -> Result<(), String> {
        let tls = CompanyTls::read(&self.files).map_err(|error| error.to_string())?;
        let old = self.tls.get();
        if tls != old {
            let (new, old) = (tls.served(), old.served());
            new.may_replace(old, UnixTime::now()).map_err(|error| error.to_string())?;
            new.warn_of_lost_intermediate(old);
            let until = tls.until().map(tracing::field::display);
            self.tls.set(tls);
            tracing::info!(until, "console certificate reloaded");
        }
        Ok(())
    }

    /// Returns the certificates of the chain in use.
    pub(crate) fn watched(&self) -> Vec<WatchedCertificate> {
        self.tls.get().watched(&self.files.certificate)
    }
}
