//! Parses `acme` of a listener, and the table `[acme]` of `gateway.toml`.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::path::{Path, PathBuf};

use biplane_config::cluster::domain_name;
use biplane_config::reader::Section;
use biplane_model::Url;

use super::files::path_or_none;
use super::http_mode::host_name;

const LETS_ENCRYPT: &str = "https://acme-v02.api.letsencrypt.org/directory";
/// The most names of one listener.
const NAMES: usize = 100;

/// The certificates that a gateway gets by ACME, and their authority.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct AcmeSettings {
    /// Each has a certificate of its own, so that a name that fails holds up no other.
    pub(crate) names: BTreeSet<String>,
    pub(crate) directory: String,
    /// The authorities of the directory's own certificate. `None` uses the system's.
    pub(crate) ca: Option<PathBuf>,
    pub(crate) account_key: PathBuf,
    /// The directory for the certificates.
    pub(crate) store: PathBuf,
}

impl AcmeSettings {
    /// Reads `[acme]`. The listeners add their names.
    pub(super) fn read(file: &Path, top: &Section<'_>, data_dir: Option<&Path>) -> Self {
        let table = top.section("acme").unwrap_or_else(|| top.implied("acme".to_owned()));
        let directory = table.parsed_or_none("directory", "the URL of an ACME directory", |text| {
            let is_valid =
                Url::parse(text).is_ok_and(|it| it.tls) && biplane_net::acme::is_uri(text);
            is_valid.then(|| text.to_owned()).ok_or("is not a URL that begins with https://")
        });
        let settings = Self {
            names: BTreeSet::new(),
            directory: directory.unwrap_or_else(|| LETS_ENCRYPT.to_owned()),
            ca: path_or_none(file, &table, "ca"),
            account_key: path_or_none(file, &table, "account_key")
                .unwrap_or_else(|| file.with_file_name("acme.key")),
            store: data_dir.map(|it| it.join("acme")).unwrap_or_default(),
        };
        table.finish();
        settings
    }

    /// Adds the names of a listener, and returns the files of their certificates.
    pub(super) fn read_names(&mut self, listen: &Section<'_>) -> Vec<PathBuf> {
        const WRITE: &str = "a list of DNS names, such as [\"www.example.com\"]";
        let list = listen.list("acme", WRITE);
        let refuse = |what: &str, write: &str| {
            listen.fault(&listen.place_of("acme"), "acme", what.to_owned(), write)
        };
        if (listen.has("acme") && listen.is_empty("acme")) || list.len() > NAMES {
            refuse(&format!("needs 1 to {NAMES} names"), &format!("write {WRITE}"));
        } else if !list.is_empty() && self.store.as_os_str().is_empty() {
            refuse(
                "needs a directory for its certificates",
                "write `data_dir` at the top of the file",
            );
        }
        let mut files = Vec::new();
        for item in list {
            match certified_name(&item.value) {
                Ok(name) => {
                    files.push(self.certificate(&name));
                    self.names.insert(name);
                }
                Err(what) => listen.fault(&item.place, "acme", what, &format!("write {WRITE}")),
            }
        }
        files
    }

    pub(crate) fn certificate(&self, name: &str) -> PathBuf {
        self.store.join(format!("{name}.pem"))
    }
}

fn certified_name(text: &str) -> Result<String, String> {
    if text.contains('*') {
        return Err("a wildcard needs the DNS challenge: get it with another program, and name it in `certificates`".to_owned());
    }
    if text.parse::<IpAddr>().is_ok() {
        return Err(format!("`{text}` is not a DNS name"));
    }
    domain_name(&host_name(text)?)
}
