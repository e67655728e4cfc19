//! The hosts to which a process may send its secrets. The cluster file names the addresses, so without
//! this list, whoever changes that file can collect the secrets.

use biplane_model::Endpoint;

use crate::outbound::Exception;

/// The key `secret_hosts` of a process's own file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum SecretHosts {
    /// The file lacks the key.
    #[default]
    Any,
    Only(Vec<Exception>),
}

/// A host that may get no secret.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0} is not in `secret_hosts`, so it gets no secret")]
pub struct UnlistedHost(String);

impl UnlistedHost {
    /// The remedy.
    pub const ADVICE: &str = "correct the cluster file, or list the host";
}

impl SecretHosts {
    /// Checks that `endpoint` may get a secret.
    ///
    /// # Errors
    /// Fails if there is a list, and no entry covers the host.
    pub fn check(&self, endpoint: &Endpoint) -> Result<(), UnlistedHost> {
        match self {
            Self::Only(hosts) if !hosts.iter().any(|it| it.covers(endpoint)) => {
                Err(UnlistedHost(endpoint.host.clone()))
            }
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_listed_domains_and_networks_get_secrets() {
        let listed = ["corp.example", "192.0.2.0/24"].map(|it| it.parse().unwrap());
        let hosts = SecretHosts::Only(listed.into());
        for (host, is_listed) in [
            ("corp.example", true),
            ("DB.Corp.Example.", true),
            ("192.0.2.7", true),
            ("::ffff:192.0.2.7", true),
            ("notcorp.example", false),
            ("corp.example.other.test", false),
            ("192.0.2.7.other.test", false),
            ("192.0.3.7", false),
            ("127.0.0.1", false),
        ] {
            let endpoint = Endpoint { host: host.to_owned(), port: 443 };
            assert_eq!(hosts.check(&endpoint).is_ok(), is_listed, "{host}");
            assert!(SecretHosts::Any.check(&endpoint).is_ok());
            assert!(SecretHosts::Only(Vec::new()).check(&endpoint).is_err());
        }
    }
}
