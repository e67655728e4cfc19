//! Chooses the options for TLS of a new channel, so that a switchover never weakens replication.

use std::collections::BTreeMap;

use biplane_model::Address;

use super::Mysql;
use super::follow::quote_path;
use super::session::{Session, quote};
use super::snapshot::Channel;
use crate::engine::EngineError;

/// The columns of `SHOW REPLICA STATUS`, each with the option that sets it.
const SWITCHES: [(&str, &str); 2] = [
    ("Source_SSL_Allowed", "SOURCE_SSL"),
    ("Source_SSL_Verify_Server_Cert", "SOURCE_SSL_VERIFY_SERVER_CERT"),
];
const TEXTS: [(&str, &str); 8] = [
    ("Source_SSL_CA_File", "SOURCE_SSL_CA"),
    ("Source_SSL_CA_Path", "SOURCE_SSL_CAPATH"),
    ("Source_SSL_Cert", "SOURCE_SSL_CERT"),
    ("Source_SSL_Key", "SOURCE_SSL_KEY"),
    ("Source_SSL_Cipher", "SOURCE_SSL_CIPHER"),
    ("Source_SSL_Crl", "SOURCE_SSL_CRL"),
    ("Source_SSL_Crlpath", "SOURCE_SSL_CRLPATH"),
    ("Source_TLS_Version", "SOURCE_TLS_VERSION"),
];
const OFFERS_TLS: &str = "SELECT count(*) AS it FROM performance_schema.tls_channel_status \
    WHERE channel = 'mysql_main' AND property = 'Enabled' AND value = 'Yes'";

/// Returns the options that a channel has, each with its value in SQL.
pub(super) fn options_of(Channel { status, .. }: &Channel) -> BTreeMap<String, String> {
    let switches = SWITCHES.into_iter().filter(|(column, _)| status.text(column) == "Yes");
    let switches = switches.map(|(_, option)| (option.to_owned(), "1".to_owned()));
    let texts = TEXTS.into_iter().filter(|(column, _)| !status.text(column).is_empty());
    switches
        .chain(texts.map(|(column, option)| (option.to_owned(), quote(status.text(column)))))
        .collect()
}

impl Mysql {
    pub(super) async fn transport_options(&self, source: &Address) -> Result<String, EngineError> {
        let login = &self.settings.login;
        let mut options =
            if login.tls.is_some() { BTreeMap::new() } else { self.record.read()?.tls };
        let mut set = |option: &str, value: String| options.insert(option.to_owned(), value);
        if let Some(tls) = &login.tls {
            set("SOURCE_SSL", "1".to_owned());
            set("SOURCE_SSL_VERIFY_SERVER_CERT", "1".to_owned());
            set("SOURCE_SSL_CA", quote_path(&tls.ca));
            if let Some((certificate, key)) = &tls.client {
                set("SOURCE_SSL_CERT", quote_path(certificate));
                set("SOURCE_SSL_KEY", quote_path(key));
            }
        } else if Session::remote(login, source).await?.row(OFFERS_TLS).await?.number("it") > 0 {
            set("SOURCE_SSL", "1".to_owned());
        } else {
            set("GET_SOURCE_PUBLIC_KEY", "1".to_owned());
        }
        Ok(Vec::from_iter(options.iter().map(|(option, value)| format!("{option} = {value}")))
            .join(", "))
    }
}
