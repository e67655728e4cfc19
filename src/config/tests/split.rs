//! Tests for `split`, `sticky` and `pin` in the cluster file.

use biplane_model::StickyKey;

use super::*;

fn shop_with(lines: &str) -> Result<Checked, String> {
    check(&edited("[groups.shop]", &format!("[groups.shop]\n{lines}\n")))
}

#[test]
fn split_and_pins_are_read_and_their_limits_are_noted() {
    let lines = "split = { east = 70, west = 30 }\nsticky = { header = 'X-User' }\npin = { west = ['ann'] }";
    let Checked { cluster, warnings, .. } = shop_with(lines).unwrap();
    let shop = &cluster.groups["shop"];
    assert_eq!((shop.split["east"], shop.split["west"]), (70, 30));
    assert_eq!(shop.affinity.sticky, Some(StickyKey::Header("x-user".to_owned())));
    assert_eq!(shop.affinity.pins["ann"].as_str(), "west");
    assert!(warnings.iter().any(|it| it.contains("rfc2136")), "{warnings:?}");
    let by_address = shop_with("pin = { west = ['::ffff:192.0.2.7'] }").unwrap().cluster;
    assert!(by_address.groups["shop"].affinity.pins.contains_key("192.0.2.7"));
}

#[test]
fn mistakes_in_a_split_have_specific_messages() {
    let many: Vec<String> = (0..=100).map(|n| format!("u{n}")).collect();
    let many = format!("sticky = {{ cookie = 'u' }}\npin = {{ west = {many:?} }}");
    for (lines, expected) in [
        ("split = { east = 60, west = 50 }", "add up to 110"),
        ("split = { east = 50 }", "name both planes"),
        ("split = { east = 100, west = 0 }", "from 1 to 99"),
        ("split = { east = 50, north = 50 }", "not one of the two planes"),
        ("split = { east = 50, west = 50 }\nkind = 'exclusive'", "all its users on one plane"),
        ("split = { east = 50, west = 50 }\ntwo_persons = true", "`two_persons`"),
        ("sticky = { cookie = 'a', header = 'b' }", "exactly one"),
        ("sticky = { cookie = 'a b' }", "letters, digits"),
        ("pin = { west = ['ann'] }", "not an IP address"),
        ("sticky = { cookie = 'u' }\npin = { west = ['a'], east = ['a'] }", "pinned already"),
        ("sticky = { cookie = 'u' }\npin = { west = ['a;b'] }", "cannot contain"),
        (&many, "the limit is 100"),
    ] {
        let shown = shop_with(lines).unwrap_err();
        assert!(shown.contains(expected), "{lines}: {shown}");
    }
}
