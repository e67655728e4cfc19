//! The agent's own connections to a server.

use std::error::Error as _;
use std::str::FromStr;
use std::time::Duration;

use biplane_model::Address;
use rustix::net::sockopt;
use tokio::net::TcpStream;
use tokio::task::JoinHandle;
use tokio::time::timeout;
use tokio_postgres::config::SslMode;
use tokio_postgres::{Client, Config, NoTls, SimpleQueryMessage, SimpleQueryRow};
use tokio_postgres_rustls::MakeRustlsConnect;

use super::cleartext::NoCleartext;
use super::{Result, Server};
use crate::engine::EngineError;
use crate::login::Tls;

/// Time that a connection to PostgreSQL may take, including the login.
const CONNECT_TIME: Duration = Duration::from_secs(5);

/// Time after which a connection to PostgreSQL ends if the other host acknowledges nothing.
const SILENCE_TIME: Duration = Duration::from_secs(10);

/// Overrides the settings of the database that would disturb the agent's statements.
const OPTIONS: &str =
    "-c statement_timeout=0 -c default_transaction_read_only=off -c search_path=pg_catalog";

/// A connection. It closes when dropped, even if the server hangs.
#[derive(Debug)]
pub(super) struct Session {
    pub(super) client: Client,
    connection: JoinHandle<Result<(), tokio_postgres::Error>>,
}

impl Drop for Session {
    fn drop(&mut self) {
        self.connection.abort();
    }
}

/// A row of a result, in text form.
#[derive(Debug)]
pub(super) struct Row(SimpleQueryRow);

impl Row {
    /// Returns a column's text, which is empty for NULL.
    pub(super) fn text(&self, column: &str) -> &str {
        self.0.try_get(column).ok().flatten().unwrap_or_default()
    }

    pub(super) fn is(&self, column: &str) -> bool {
        matches!(self.text(column), "t" | "on")
    }

    pub(super) fn get<T: FromStr>(&self, column: &str) -> Result<T> {
        let text = self.text(column);
        text.parse().map_err(|_| EngineError(format!("PostgreSQL gave `{text}` for {column}")))
    }
}

/// Describes an error with its cause, which the library leaves out.
pub(super) fn failure(error: tokio_postgres::Error) -> EngineError {
    EngineError(match (error.as_db_error(), error.source()) {
        (Some(server_error), _) => format!("PostgreSQL says: {}", server_error.message()),
        (None, Some(cause)) => format!("{error}: {cause}"),
        (None, None) => error.to_string(),
    })
}

pub(super) async fn rows(client: &Client, sql: &str) -> Result<Vec<Row>> {
    let messages = client.simple_query(sql).await.map_err(failure)?;
    let rows = messages.into_iter().filter_map(|message| match message {
        SimpleQueryMessage::Row(row) => Some(Row(row)),
        _ => None,
    });
    Ok(rows.collect())
}

/// The protection of a connection's password.
#[derive(Clone, Copy)]
enum Transport<'a> {
    /// It does not leave this host.
    Local,
    /// It is never sent as it is.
    Plain,
    Tls(&'a Tls),
}

/// Opens a connection with the timers that the client library gives its own.
async fn open_socket(host: &str, port: u16) -> std::io::Result<TcpStream> {
    let stream = TcpStream::connect((host, port)).await?;
    stream.set_nodelay(true)?;
    sockopt::set_socket_keepalive(&stream, true)?;
    sockopt::set_tcp_keepidle(&stream, SILENCE_TIME / 2)?;
    sockopt::set_tcp_keepintvl(&stream, SILENCE_TIME / 10)?;
    sockopt::set_tcp_user_timeout(
        &stream,
        SILENCE_TIME.as_millis().try_into().unwrap_or(u32::MAX),
    )?;
    Ok(stream)
}

impl Session {
    pub(super) async fn run(&self, sql: &str) -> Result<()> {
        self.client.batch_execute(sql).await.map_err(failure)
    }

    pub(super) async fn rows(&self, sql: &str) -> Result<Vec<Row>> {
        rows(&self.client, sql).await
    }

    pub(super) async fn is_in_recovery(&self) -> Result<bool> {
        Ok(self.row("SELECT pg_is_in_recovery() AS standby").await?.is("standby"))
    }

    pub(super) async fn row(&self, sql: &str) -> Result<Row> {
        self.rows(sql).await?.pop().ok_or_else(|| EngineError(format!("no result for {sql}")))
    }

    pub(super) async fn setting(&self, name: &str) -> Result<String> {
        let row = self.client.query_one("SELECT current_setting($1)", &[&name]).await;
        row.and_then(|row| row.try_get(0)).map_err(failure)
    }
}

/// Returns the host of an address, without the brackets of IPv6.
pub(super) fn host_of(address: &Address) -> String {
    let text = address.to_string();
    text.rsplit_once(':').map_or(&*text, |(host, _)| host).trim_matches(['[', ']']).to_owned()
}

impl Server {
    /// Connects to this host's server in the first way that `pg_hba.conf` allows.
    pub(super) async fn connect_local(&self) -> Result<Session> {
        self.enter_local(&self.settings.database).await
    }

    pub(super) async fn enter_local(&self, database: &str) -> Result<Session> {
        let stopped = || EngineError("PostgreSQL is not running".into());
        let postmaster = self.postmaster()?.ok_or_else(stopped)?;
        let host = match postmaster.listen.as_str() {
            "*" | "0.0.0.0" => "127.0.0.1",
            "::" => "::1",
            host => host,
        };
        let mut ways =
            vec![(host, Transport::Local), (postmaster.socket_dir.as_str(), Transport::Local)];
        ways.extend(self.settings.login.tls.as_ref().map(|tls| (host, Transport::Tls(tls))));
        let mut first = None;
        for (host, transport) in ways.into_iter().filter(|(host, _)| !host.is_empty()) {
            match self.connect(host, postmaster.port, database, transport).await {
                Ok(session) => return Ok(session),
                Err(error) => first = first.or(Some(error)),
            }
        }
        Err(first.unwrap_or_else(|| EngineError("PostgreSQL does not listen yet".into())))
    }

    pub(super) async fn connect_to(&self, address: &Address) -> Result<Session> {
        self.enter_at(address, &self.settings.database).await
    }

    pub(super) async fn enter_at(&self, address: &Address, database: &str) -> Result<Session> {
        let transport = self.settings.login.tls.as_ref().map_or(Transport::Plain, Transport::Tls);
        self.connect(&host_of(address), address.port(), database, transport).await
    }

    async fn connect(
        &self,
        host: &str,
        port: u16,
        database: &str,
        transport: Transport<'_>,
    ) -> Result<Session> {
        let login = &self.settings.login;
        let mut config = Config::new();
        config.host(host).port(port).user(&login.user).dbname(database);
        config.application_name("biplane").options(OPTIONS);
        config.tcp_user_timeout(SILENCE_TIME).keepalives_idle(SILENCE_TIME / 2);
        config.keepalives_interval(SILENCE_TIME / 10);
        if let Some(password) = login.read_password()? {
            config.password(password);
        }
        let connect = async {
            Ok::<_, EngineError>(match transport {
                Transport::Tls(tls) => {
                    let tls = MakeRustlsConnect::new(tls.client_config()?);
                    let connecting = config.ssl_mode(SslMode::Require).connect(tls);
                    let (client, connection) = connecting.await.map_err(failure)?;
                    Session { client, connection: tokio::spawn(connection) }
                }
                Transport::Plain => {
                    let stream = open_socket(host, port).await;
                    let stream = stream.map_err(|error| EngineError(error.to_string()))?;
                    let stream = NoCleartext::new(stream, config.get_password());
                    let (client, connection) =
                        config.connect_raw(stream, NoTls).await.map_err(failure)?;
                    Session { client, connection: tokio::spawn(connection) }
                }
                Transport::Local => {
                    let (client, connection) = config.connect(NoTls).await.map_err(failure)?;
                    Session { client, connection: tokio::spawn(connection) }
                }
            })
        };
        let why = match timeout(CONNECT_TIME, connect).await {
            Ok(Ok(session)) => return Ok(session),
            Ok(Err(error)) => error.0,
            Err(_) => "it did not answer in time".to_owned(),
        };
        Err(EngineError(format!("cannot connect to {host}, port {port}, as {}: {why}", login.user)))
    }
}
