//! Tests for `gateways`, `public_name` and `needs` in the cluster file.

use super::*;

fn shop_with(lines: &str) -> Result<Checked, String> {
    check(&edited("[groups.shop]", &format!("[groups.shop]\n{lines}\n")))
}

#[test]
fn public_name_is_read_in_any_spelling() {
    for (text, expected) in
        [("WWW.Example.com.", "www.example.com:443"), ("a.test:8443", "a.test:8443")]
    {
        let cluster = shop_with(&format!("public_name = '{text}'")).unwrap().cluster;
        assert_eq!(cluster.groups["shop"].public_name.as_ref().unwrap().to_string(), expected);
    }
}

#[test]
fn mistakes_have_specific_messages() {
    for (lines, expected) in [
        ("gateways = { east = ['192.0.2.1'] }", "has 0 addresses"),
        ("gateways = { east = ['192.0.2.1'], west = ['192.0.2.1'] }", "repeats 192.0.2.1"),
        ("gateways = { east = ['192.0.2.1:443'], west = ['192.0.2.2'] }", "is not an address"),
        ("gateways = { east = ['0.0.0.0'], west = ['192.0.2.2'] }", "no user can connect"),
        ("public_name = 'https://www.example.com'", "is not a DNS name"),
        ("needs = ['shop']", "is this group itself"),
        ("needs = ['dv']", "there is no group or database `dv`"),
    ] {
        let error = shop_with(lines).err().unwrap_or_default();
        assert!(error.contains(expected), "{lines}: {error}");
    }
}
