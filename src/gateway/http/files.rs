//! Reads the files that a listener's settings name.

use std::io::{self, Read as _};
use std::path::Path;

use hyper::StatusCode;

use super::tls::Tls;
use crate::limits;
use crate::settings::{GatewayError, Listen};

/// The content of a listener's files.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ListenerFiles {
    pub(crate) tls: Tls,
    pub(super) error_page: Option<ErrorPage>,
}

impl ListenerFiles {
    /// Reads the files.
    ///
    /// # Errors
    /// Fails if a file or directory cannot be used.
    pub fn read(listen: &Listen) -> Result<Self, GatewayError> {
        let Some(mode) = &listen.http else { return Ok(Self::default()) };
        let tls =
            Tls::read(mode).map_err(|why| GatewayError::Tls { address: listen.address, why })?;
        let unusable =
            |key, path: &Path, source| GatewayError::File { key, path: path.into(), source };
        if let Some(dir) = &mode.acme_webroot {
            dir.join(".").metadata().map_err(|error| unusable("acme_webroot", dir, error))?;
        }
        let read_page =
            |path| ErrorPage::read(path).map_err(|error| unusable("error_page", path, error));
        let error_page = mode.error_page.as_deref().map(read_page).transpose()?;
        Ok(Self { tls, error_page })
    }
}

/// The page that users get when no plane has answered.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct ErrorPage {
    pub(super) content_type: &'static str,
    text: String,
}

impl ErrorPage {
    fn read(path: &Path) -> io::Result<Self> {
        let extension = path.extension().unwrap_or_default().to_ascii_lowercase();
        let content_type = match extension.to_str() {
            Some("json") => "application/json",
            Some("txt") => "text/plain; charset=utf-8",
            _ => "text/html; charset=utf-8",
        };
        let text = String::from_utf8(read_page(path)?);
        let text = text.map_err(|_| io::Error::other("it is not saved as UTF-8"))?;
        match text.trim_start_matches('\u{feff}') {
            "" => Err(io::Error::other("it is empty")),
            text => Ok(Self { content_type, text: text.to_owned() }),
        }
    }

    pub(super) fn uses_request_id(&self) -> bool {
        self.text.contains("${request_id}")
    }

    pub(super) fn render(&self, status: StatusCode, message: &str, request_id: &str) -> String {
        let text = self.text.replace("${status}", status.as_str());
        text.replace("${message}", message).replace("${request_id}", request_id)
    }
}

/// Reads a file of at most [`limits::PAGE_BYTES`].
pub(super) fn read_page(path: &Path) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    std::fs::File::open(path)?.take(limits::PAGE_BYTES + 1).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > limits::PAGE_BYTES {
        return Err(io::Error::other(format!(
            "it has more than {} KiB",
            limits::PAGE_BYTES / 1024
        )));
    }
    Ok(bytes)
}
