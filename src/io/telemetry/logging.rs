//! Sets up logging: one line per event, on standard error.

use std::ffi::OsStr;
use std::io;

use biplane_model::legible;
use serde::{Deserialize, Serialize};
use tracing_subscriber::EnvFilter;
use tracing_subscriber::fmt::MakeWriter;
use tracing_subscriber::layer::SubscriberExt as _;
use tracing_subscriber::util::SubscriberInitExt as _;

/// The format of log lines.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum LogFormat {
    /// Human-readable text.
    #[default]
    Text,
    /// One JSON object per line, with the event's fields at the top level.
    Json,
}

/// An error in setting up logging.
#[derive(Debug, thiserror::Error)]
pub enum LoggingError {
    /// The filter is invalid.
    #[error(
        "`{filter}` is not a log filter: {why}; write a level, for example `info`, or `info,biplane_gateway=debug`"
    )]
    Filter {
        /// The filter as given.
        filter: String,
        /// The parse error.
        why: String,
    },
    /// A logger is already installed.
    #[error("logging is already set up: {0}")]
    Twice(String),
}

/// Installs the process's logger. Call it once. `filter` is a level (`error`, `warn`, `info`,
/// `debug`, `trace`), or levels by target, such as `info,biplane_gateway=debug`.
pub fn init_logging(format: LogFormat, filter: &str) -> Result<(), LoggingError> {
    let registry = tracing_subscriber::registry().with(parse(filter)?);
    let installed = match format {
        LogFormat::Text => registry.with(text_layer(io::stderr)).try_init(),
        LogFormat::Json => registry.with(json_layer(io::stderr)).try_init(),
    };
    installed.map_err(|error| LoggingError::Twice(error.to_string()))?;
    warn_of_unknown_targets(filter);
    Ok(())
}

/// Returns the targets in `filter` that look like Biplane's, but that no line has.
fn unknown_targets(filter: &str) -> impl Iterator<Item = &str> {
    let targets = filter.split(',').filter_map(|part| Some(part.rsplit_once('=')?.0.trim()));
    targets.filter(|target| target.starts_with("biplane::") || target.starts_with("biplane_edge"))
}

/// An unknown target is no error, because a log filter must not keep a controller from starting.
fn warn_of_unknown_targets(filter: &str) {
    for target in unknown_targets(filter) {
        tracing::warn!(
            "`{target}` in the log filter selects nothing: write the target that a line shows, such as `biplane_gateway`"
        );
    }
}

fn parse(filter: &str) -> Result<EnvFilter, LoggingError> {
    let wrong = |why: String| LoggingError::Filter { filter: filter.to_owned(), why };
    let known = |level: &str| {
        ["off", "error", "warn", "info", "debug", "trace"]
            .iter()
            .any(|known| level.eq_ignore_ascii_case(known))
    };
    // `EnvFilter` would read a mistyped level as a target with all levels enabled, so reject it
    // here.
    for part in filter.split(',') {
        let level = part.rsplit_once('=').map_or(part, |(_, level)| level).trim();
        if !known(level) {
            return Err(wrong(format!("`{level}` is not a level")));
        }
    }
    let mut directives = filter.split(',').map(str::trim).collect::<Vec<_>>();
    if unknown_targets(filter).next().is_some() {
        // The filter itself could hide the warning about it.
        directives.push(concat!(module_path!(), "=warn"));
    }
    EnvFilter::builder().parse(directives.join(",")).map_err(|error| wrong(error.to_string()))
}

type Registry<F> = tracing_subscriber::layer::Layered<F, tracing_subscriber::Registry>;

fn text_layer<W>(writer: W) -> impl tracing_subscriber::Layer<Registry<EnvFilter>> + Send + Sync
where
    W: for<'a> MakeWriter<'a> + Send + Sync + 'static,
{
    let variable = |name| std::env::var_os(name).unwrap_or_default();
    let colours = io::IsTerminal::is_terminal(&io::stderr())
        && takes_colours(&variable("NO_COLOR"), &variable("TERM"));
    tracing_subscriber::fmt::layer().with_ansi(colours).with_writer(Escaping { writer, colours })
}

/// Returns whether to use colours: not if `NO_COLOR` is set (no-color.org) or `TERM` is `dumb`.
fn takes_colours(no_color: &OsStr, term: &OsStr) -> bool {
    no_color.is_empty() && term != "dumb"
}

fn json_layer<W>(writer: W) -> impl tracing_subscriber::Layer<Registry<EnvFilter>> + Send + Sync
where
    W: for<'a> MakeWriter<'a> + Send + Sync + 'static,
{
    tracing_subscriber::fmt::layer()
        .json()
        .flatten_event(true)
        .with_current_span(false)
        .with_span_list(false)
        .with_writer(Escaping { writer, colours: false })
}

/// Escapes the characters that would control a terminal or reverse a line, because events quote hooks
/// and servers. It gets each event in one piece.
struct Escaping<W> {
    writer: W,
    /// Whether the formatter writes escape sequences of its own.
    colours: bool,
}

impl<'a, W: MakeWriter<'a>> MakeWriter<'a> for Escaping<W> {
    type Writer = Escaping<W::Writer>;

    fn make_writer(&'a self) -> Self::Writer {
        Escaping { writer: self.writer.make_writer(), colours: self.colours }
    }
}

impl<W: io::Write> io::Write for Escaping<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let text = String::from_utf8_lossy(bytes);
        let parts: Vec<_> =
            text.split(|c| self.colours && c == '\u{1b}').map(legible::lines).collect();
        self.writer.write_all(parts.join("\u{1b}").as_bytes())?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.writer.flush()
    }
}

#[cfg(test)]
pub(super) mod capture {
    //! Captures log output for tests.

    use std::sync::{Arc, Mutex};

    use super::*;

    /// A buffer of log output.
    #[derive(Clone, Default)]
    pub(in super::super) struct Captured(Arc<Mutex<Vec<u8>>>);

    impl io::Write for Captured {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            let mut log = self.0.lock().map_err(|_| io::ErrorKind::Other)?;
            log.extend_from_slice(bytes);
            Ok(bytes.len())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    impl Captured {
        pub(in super::super) fn text(&self) -> String {
            String::from_utf8(self.0.lock().unwrap().clone()).unwrap()
        }

        /// Parses each captured line as JSON.
        pub(in super::super) fn lines(&self) -> Vec<serde_json::Value> {
            self.text().lines().map(|line| serde_json::from_str(line).unwrap()).collect()
        }
    }

    /// Runs `run` with its own JSON logger, and returns the logged lines.
    pub(in super::super) fn logged(filter: &str, run: impl FnOnce()) -> Vec<serde_json::Value> {
        let captured = Captured::default();
        let writer = captured.clone();
        let subscriber = tracing_subscriber::registry()
            .with(parse(filter).unwrap())
            .with(json_layer(move || writer.clone()));
        tracing::subscriber::with_default(subscriber, run);
        captured.lines()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_color_and_dumb_terminal_disable_colours() {
        let takes = |no_color: &str, term: &str| takes_colours(no_color.as_ref(), term.as_ref());
        assert!(takes("", "xterm") && takes("", ""));
        assert!(!takes("1", "xterm") && !takes("", "dumb"));
    }

    #[test]
    fn json_line_has_fields_at_top_level() {
        let lines = capture::logged("info", || {
            tracing::info!(group = "shop", epoch = %"1.7", "routed");
            tracing::debug!("not shown");
        });
        assert_eq!(lines.len(), 1, "{lines:?}");
        assert_eq!(lines[0]["message"], "routed");
        assert_eq!(lines[0]["group"], "shop");
        assert_eq!(lines[0]["epoch"], "1.7");
        assert_eq!(lines[0]["level"], "INFO");
    }

    #[test]
    fn both_formats_escape_characters_that_steer() {
        let captured = capture::Captured::default();
        let (text, json) = (captured.clone(), captured.clone());
        let registry = || tracing_subscriber::registry().with(parse("info").unwrap());
        let log = || tracing::info!(said = %"a\u{202e}b", "c\u{202e}d");
        tracing::subscriber::with_default(registry().with(text_layer(move || text.clone())), log);
        tracing::subscriber::with_default(registry().with(json_layer(move || json.clone())), log);
        let logged = captured.text();
        assert_eq!(logged.matches("\\u202e").count(), 4, "{logged}");
    }

    #[test]
    fn unknown_target_gets_a_warning_that_the_filter_cannot_hide() {
        for (filter, warnings) in [
            ("biplane::edge=debug", 1),
            ("off, biplane_edge::actuate=debug,biplane::runtime=trace", 2),
            ("info,biplane=debug,biplane_gateway=trace,raft=debug", 0),
        ] {
            let lines = capture::logged(filter, || warn_of_unknown_targets(filter));
            assert_eq!(lines.len(), warnings, "{filter}: {lines:?}");
        }
    }

    #[test]
    fn mistyped_level_is_refused_with_example() {
        for bad in ["inf", "info,raft=loud", "", "info,,raft=debug", "raft[{=debug"] {
            let error = parse(bad).expect_err(bad).to_string();
            assert!(error.contains("for example `info`"), "{bad}: {error}");
        }
        for good in ["info", "WARN", "off", "info,raft=debug", "biplane_io=trace, warn"] {
            parse(good).expect(good);
        }
    }
}
