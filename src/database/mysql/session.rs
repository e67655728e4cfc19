//! A connection to a server, with results as text.

use std::collections::BTreeMap;
use std::io;
use std::net::IpAddr;
use std::time::Duration;

use biplane_model::Address;
use mysql_async::prelude::Queryable as _;
use mysql_async::{ClientIdentity, Conn, OptsBuilder, SslOpts, Value};

use super::gtid::GtidSet;
use super::settings::LocalServer;
use crate::engine::EngineError;
use crate::login::{Login, Tls};

/// The time that a server has to accept a login.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// The time after which the kernel tests an idle connection.
const KEEPALIVE: Duration = Duration::from_secs(10);
/// The first version with the words "source" and "replica" in all statements and plugins.
const OLDEST_VERSION: (u16, u16, u16) = (8, 0, 26);

/// The task of a session. It is kept in the user variable `@biplane`, so that any process can tell
/// which sessions a fence must end. Connection attributes do not arrive over TLS.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Purpose {
    /// Reads the state, or fences. A fence spares it.
    Control,
    /// Changes the server's role. A fence and the next step end it.
    Step,
    /// Writes like an application.
    Client,
}

impl Purpose {
    pub(super) const fn as_str(self) -> &'static str {
        match self {
            Self::Control => "control",
            Self::Step => "step",
            Self::Client => "client",
        }
    }
}

/// The cause of a failed connection or statement.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Cause {
    /// Nothing listens at the address.
    Refused,
    /// The connection broke, or timed out.
    Lost,
    /// The server answered with this error number.
    Server(u16),
    /// The settings or the server's version are unusable.
    Unusable,
}

/// A failed connection or statement.
#[derive(Clone, Debug)]
pub(super) struct Failure {
    pub(super) cause: Cause,
    pub(super) text: String,
}

impl Failure {
    fn new(server: &str, error: &mysql_async::Error) -> Self {
        use mysql_async::{DriverError, Error, IoError};
        let (cause, text) = match error {
            Error::Server(it) => (Cause::Server(it.code), format!("{} ({})", it.message, it.code)),
            Error::Io(IoError::Io(it)) => match it.kind() {
                io::ErrorKind::ConnectionRefused | io::ErrorKind::NotFound => {
                    (Cause::Refused, it.to_string())
                }
                io::ErrorKind::InvalidData => (Cause::Unusable, it.to_string()),
                _ => (Cause::Lost, it.to_string()),
            },
            Error::Driver(DriverError::ConnectionClosed) => (Cause::Lost, error.to_string()),
            _ => (Cause::Unusable, error.to_string()),
        };
        Self { cause, text: format!("MySQL at {server}: {text}") }
    }

    pub(super) fn timeout(server: &impl std::fmt::Display) -> Self {
        Self { cause: Cause::Lost, text: format!("MySQL at {server} did not answer in time") }
    }
}

impl From<Failure> for EngineError {
    fn from(failure: Failure) -> Self {
        Self(failure.text)
    }
}

impl From<EngineError> for Failure {
    fn from(error: EngineError) -> Self {
        Self { cause: Cause::Unusable, text: error.0 }
    }
}

/// Texts by name: a row of a result, or a list of variables. NULL and a missing name read as empty.
#[derive(Clone, Debug, Default)]
pub(super) struct Row(BTreeMap<String, String>);

impl Row {
    pub(super) fn text(&self, name: &str) -> &str {
        self.0.get(name).map_or("", String::as_str)
    }

    pub(super) fn has(&self, name: &str) -> bool {
        self.0.contains_key(name)
    }

    pub(super) fn number(&self, name: &str) -> u64 {
        self.text(name).parse().unwrap_or(0)
    }

    pub(super) fn is_on(&self, name: &str) -> bool {
        matches!(self.text(name), "1" | "ON" | "Yes")
    }

    pub(super) fn gtids(&self, name: &str) -> Result<GtidSet, EngineError> {
        self.text(name).parse()
    }

    pub(super) fn values(&self) -> impl Iterator<Item = &str> {
        self.0.values().map(String::as_str)
    }
}

/// A logged-in connection to a supported server.
#[derive(Debug)]
pub(super) struct Session {
    connection: Conn,
    server: String,
}

impl Session {
    /// Connects to the server on this host.
    pub(super) async fn local(
        login: &Login,
        server: &LocalServer,
        purpose: Purpose,
    ) -> Result<Self, Failure> {
        match server {
            LocalServer::Address(address) => {
                // A certificate rarely names the loopback address.
                let is_loopback = |host: &str| {
                    host == "localhost" || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
                };
                let options = over_tcp(login, address, !is_loopback(&host_of(address)))?;
                Self::open(options, login, address.to_string(), purpose).await
            }
            LocalServer::Socket(path) => {
                let options = OptsBuilder::default().socket(Some(path.to_string_lossy()));
                Self::open(options, login, server.to_string(), purpose).await
            }
        }
    }

    /// Connects to a server as the other plane does.
    pub(super) async fn remote(login: &Login, address: &Address) -> Result<Self, Failure> {
        let options = over_tcp(login, address, true)?;
        Self::open(options, login, address.to_string(), Purpose::Control).await
    }

    async fn open(
        options: OptsBuilder,
        login: &Login,
        server: String,
        purpose: Purpose,
    ) -> Result<Self, Failure> {
        let options =
            options.user(Some(&login.user)).pass(login.read_password()?).prefer_socket(false);
        let connection = tokio::time::timeout(CONNECT_TIMEOUT, Conn::new(options))
            .await
            .map_err(|_| Failure::timeout(&server))?
            .map_err(|error| Failure::new(&server, &error))?;
        let number = connection.server_version();
        let mut session = Self { connection, server };
        let version = session.row("SELECT @@version AS version").await?;
        check_version(version.text("version"), number)?;
        // `quote` depends on the SQL mode and the character set.
        let settings = "NAMES utf8mb4, sql_mode = 'STRICT_ALL_TABLES', autocommit = 1";
        session.run(&format!("SET {settings}, @biplane = '{}'", purpose.as_str())).await?;
        Ok(session)
    }

    pub(super) fn id(&self) -> u64 {
        self.connection.id().into()
    }

    pub(super) fn version(&self) -> (u16, u16, u16) {
        self.connection.server_version()
    }

    pub(super) async fn run(&mut self, statement: &str) -> Result<(), Failure> {
        self.rows(statement).await.map(drop)
    }

    /// Runs a statement that contains `password`, which the server's message could quote.
    pub(super) async fn run_secret(
        &mut self,
        statement: &str,
        password: &str,
    ) -> Result<(), Failure> {
        const SYNTAX_ERROR: Cause = Cause::Server(1064);
        self.run(statement).await.map_err(|mut failure| {
            if failure.cause == SYNTAX_ERROR {
                failure.text = format!("MySQL at {} does not know a statement", self.server);
            } else if !password.is_empty() {
                failure.text = failure.text.replace(password, "…");
            }
            failure
        })
    }

    pub(super) async fn rows(&mut self, query: &str) -> Result<Vec<Row>, Failure> {
        let rows = self.connection.query::<mysql_async::Row, _>(query).await;
        let rows = rows.map_err(|error| Failure::new(&self.server, &error))?;
        Ok(rows.iter().map(as_text).collect())
    }

    /// Returns the first row, or an empty one.
    pub(super) async fn row(&mut self, query: &str) -> Result<Row, Failure> {
        Ok(self.rows(query).await?.into_iter().next().unwrap_or_default())
    }

    /// Returns the result of `SHOW VARIABLES` or `SHOW STATUS` as one row.
    pub(super) async fn variables(&mut self, query: &str) -> Result<Row, Failure> {
        let pair = |row: &Row| (row.text("Variable_name").to_owned(), row.text("Value").to_owned());
        Ok(Row(self.rows(query).await?.iter().map(pair).collect()))
    }

    /// Ends another session, unless it has ended. Its client gets no further answer.
    pub(super) async fn kill(&mut self, id: u64) -> Result<(), Failure> {
        const NO_SUCH_SESSION: Cause = Cause::Server(1094);
        match self.run(&format!("KILL CONNECTION {id}")).await {
            Err(failure) if failure.cause != NO_SUCH_SESSION => Err(failure),
            _ => Ok(()),
        }
    }
}

fn as_text(row: &mysql_async::Row) -> Row {
    let columns = row.columns_ref().iter().enumerate().map(|(index, column)| {
        let text = match row.as_ref(index) {
            Some(Value::Bytes(bytes)) => String::from_utf8_lossy(bytes).into_owned(),
            _ => String::new(),
        };
        (column.name_str().into_owned(), text)
    });
    Row(columns.collect())
}

fn over_tcp(login: &Login, address: &Address, verify_name: bool) -> Result<OptsBuilder, Failure> {
    let tls = login.tls.as_ref().map(ssl_options).transpose()?;
    Ok(OptsBuilder::default()
        .ip_or_hostname(host_of(address))
        .tcp_port(address.port())
        .tcp_keepalive(Some(KEEPALIVE))
        .ssl_opts(tls.map(|it| it.with_danger_skip_domain_validation(!verify_name))))
}

fn ssl_options(tls: &Tls) -> Result<SslOpts, EngineError> {
    // The client library reports a missing file like a missing socket, and without its name.
    tls.client_config()?;
    let identity =
        tls.client.clone().map(|(cert, key)| ClientIdentity::new(cert.into(), key.into()));
    Ok(SslOpts::default()
        .with_disable_built_in_roots(true)
        .with_root_certs(vec![tls.ca.clone().into()])
        .with_client_identity(identity))
}

fn check_version(version: &str, number: (u16, u16, u16)) -> Result<(), EngineError> {
    if version.contains("MariaDB") {
        return Err(EngineError(format!(
            "the server is {version}, and MariaDB is not supported, because its GTIDs differ from \
             those of MySQL: use MySQL 8.0.26 or later"
        )));
    }
    if number < OLDEST_VERSION {
        return Err(EngineError(format!("MySQL {version} is too old: upgrade to 8.0.26 or later")));
    }
    Ok(())
}

/// Returns the host of an address, without the brackets of IPv6.
pub(super) fn host_of(address: &Address) -> String {
    let text = address.to_string();
    let host = text.rsplit_once(':').map_or(text.as_str(), |(host, _)| host);
    host.trim_matches(['[', ']']).to_owned()
}

/// Returns `text` as a string literal. Statements for replication take no parameters.
pub(super) fn quote(text: &str) -> String {
    format!("'{}'", text.replace('\\', "\\\\").replace('\'', "''").replace('\0', "\\0"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refuses_mariadb_and_old_versions() {
        let refusal = check_version("11.4.2-MariaDB", (11, 4, 2)).unwrap_err().0;
        assert!(refusal.contains("MariaDB is not supported") && !refusal.contains("hooks"));
        assert!(check_version("8.0.25", (8, 0, 25)).unwrap_err().0.contains("too old"));
        assert_eq!(check_version("8.0.26-16", (8, 0, 26)), Ok(()));
    }
}
