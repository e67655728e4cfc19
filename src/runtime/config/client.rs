//! Parses `client.toml`. Relative paths are resolved against the file's directory.

use std::path::{Path, PathBuf};

use biplane_config::Faults;
use biplane_config::reader::{Reader, Section, path};
use biplane_model::Address;

use super::files::read_controllers;

/// The settings in `client.toml`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClientSettings {
    /// The controllers' API addresses.
    pub controllers: Vec<Address>,
    /// The cluster's CA certificate.
    pub ca: PathBuf,
    pub credential: Credential,
}

/// The credential with which a client authenticates.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Credential {
    /// A file that holds a token.
    Token(PathBuf),
    /// A certificate issued by the cluster's CA, and its key.
    Certificate(PathBuf, PathBuf),
}

/// Parses `client.toml`.
pub fn parse_client(file: &Path, text: &str) -> Result<ClientSettings, Faults> {
    Reader::read(&file.display().to_string(), text, |top| {
        let controllers = read_controllers(top);
        let ca = path(file, top, "ca", "the path of ca.crt");
        let credential = read_credential(file, top);
        Some(ClientSettings { controllers, ca: ca?, credential: credential? })
    })
}

fn read_credential(file: &Path, top: &Section<'_>) -> Option<Credential> {
    if top.has("certificate") && top.has("token") {
        let what =
            "cannot be combined with `certificate`: a client uses only one of them".to_owned();
        top.fault(&top.place_of("token"), "token", what, "remove one of them");
        return None;
    }
    if top.has("certificate") {
        let certificate = path(file, top, "certificate", "the path of a client's certificate");
        let key = path(file, top, "key", "the path of the certificate's key");
        return Some(Credential::Certificate(certificate?, key?));
    }
    let token = path(file, top, "token", "the path of a file that holds a token");
    token.map(Credential::Token)
}
