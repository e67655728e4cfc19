//! Parses `[proxy]` in `controller.toml` and `driver.toml`.

use std::path::Path;
use std::sync::Arc;

use biplane_config::cluster::read_local_basic_auth;
use biplane_config::reader::Section;
use biplane_model::{Endpoint, Url};
use biplane_net::outbound::Proxy;

use super::hosts::read_hosts;

pub(super) fn read_proxy(file: &Path, top: &Section<'_>) -> Option<Arc<Proxy>> {
    let section = top.section("proxy")?;
    let address = section.parsed("url", "\"http://HOST:PORT\"", address);
    let basic_auth = read_local_basic_auth(file, &section);
    let except = read_hosts(&section, "except");
    section.finish();
    Some(Arc::new(Proxy { address: address?, basic_auth, except }))
}

/// Parses the proxy's URL. Errors do not repeat it, because it may hold a password.
fn address(text: &str) -> Result<Endpoint, &'static str> {
    let text = text.trim();
    let (scheme, rest) = text.split_once("://").unwrap_or(("http", text));
    if rest.contains('@') {
        return Err("holds a login, which belongs into `basic_auth`");
    }
    if !scheme.eq_ignore_ascii_case("http") {
        return Err(
            "is not an HTTP proxy; connections to https:// hosts use TLS inside its tunnel",
        );
    }
    let url = Url::parse(&format!("http://{rest}")).map_err(|_| "is not the URL of a proxy")?;
    if url.path != "/" {
        return Err("has a path; Biplane needs the proxy itself, and reads no PAC file");
    }
    // Programs disagree on the default: 80, 1080 or 3128.
    if !rest.trim_end_matches('/').ends_with(&format!(":{}", url.port)) {
        return Err("has no port");
    }
    Ok(Endpoint { host: url.host, port: url.port })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::parse_node;

    fn read(keys: &str) -> Result<Arc<Proxy>, String> {
        let text = format!("{}[proxy]\n{keys}", include_str!("../../../config/controller.toml"));
        let node = parse_node(Path::new("/etc/biplane/controller.toml"), &text);
        node.map(|node| node.proxy.unwrap()).map_err(|faults| faults.list()[0].what.clone())
    }

    #[test]
    fn usual_spellings_of_the_url_give_the_same_proxy() {
        for url in ["http://p.test:3128", "HTTP://p.test:3128/", "p.test:3128", " p.test:3128 "] {
            assert_eq!(read(&format!("url = '{url}'")).unwrap().address.to_string(), "p.test:3128");
        }
    }

    #[test]
    fn password_file_is_relative_to_the_configuration() {
        let proxy = read("url = 'p:1'\nbasic_auth = { user = 'u', password = { file = 'pw' } }");
        assert_eq!(proxy.unwrap().basic_auth.as_ref().unwrap().password_file, "/etc/biplane/pw");
    }

    #[test]
    fn mistakes_are_named_without_the_password() {
        for (keys, fault) in [
            ("url = 'http://ann:s3cret@p.test:1'", "belongs into `basic_auth`"),
            ("url = 'socks5://p.test:1080'", "not an HTTP proxy"),
            ("url = 'http://p.test'", "has no port"),
            ("url = 'http://p.test:80/proxy.pac'", "PAC"),
            ("url = 'p:1'\nexcept = ['a.test,b.test']", "is not one domain"),
            ("url = 'p:1'\nbasic_auth = { user = 'u', password = 's3cret' }", "is a secret"),
        ] {
            let output = read(keys).unwrap_err();
            assert!(output.contains(fault) && !output.contains("s3cret"), "{output}");
        }
    }
}
