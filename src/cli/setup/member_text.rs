//! Edits single values in the text of a cluster file, preserving comments, order and layout.

use biplane_config::key_in_use;
use toml::de::DeTable;

/// Sets `key = value` in the table of a controller, in any TOML table syntax. `value` is TOML, such
/// as `7` or `"east"`. A missing key is added after `id`.
///
/// Returns `None` if there is no such controller, or if the result would not be valid TOML.
pub(crate) fn set_controller_value(
    text: &str,
    controller: &str,
    key: &str,
    value: &str,
) -> Option<String> {
    set_value(text, &["controllers", controller], key, value)
}

/// Like `set_controller_value`, for the table at the path `tables`.
pub(crate) fn set_value(text: &str, tables: &[&str], key: &str, value: &str) -> Option<String> {
    let top = DeTable::parse(text).ok()?;
    let mut table = top.get_ref();
    let mut inline = false;
    for depth in 1..=tables.len() {
        let inner = table.get(key_in_use(&tables[..depth], |key| table.contains_key(key)))?;
        inline |= text.get(inner.span())?.starts_with('{');
        table = inner.get_ref().as_table()?;
    }
    let mut changed = text.to_owned();
    if let Some(old) = table.get(key) {
        changed.replace_range(old.span(), value);
    } else {
        let (id, number) = table.iter().find(|(key, _)| key.get_ref() == "id")?;
        let start = id.span().start;
        let end = number.span().end;
        // Reuse the text before `id`: its indentation, or the prefix of a dotted key.
        let opens = if inline { &['{', ',', '\n'][..] } else { &['\n'] };
        let before = &text[text[..start].rfind(opens).map_or(0, |at| at + 1)..start];
        if inline {
            changed.insert_str(end, &format!(", {}{key} = {value}", before.trim_start()));
        } else {
            let line_end = text[end..].find(['\r', '\n']).map_or(text.len(), |at| end + at);
            let newline = if text.contains("\r\n") { "\r\n" } else { "\n" };
            changed.insert_str(line_end, &format!("{newline}{before}{key} = {value}"));
        }
    }
    DeTable::parse(&changed).is_ok().then_some(changed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn value_is_replaced_or_added_in_every_table_syntax() {
        for (text, wanted) in [
            (
                "# id = 1\n[members.a] # first\n  id = 1 # old\n[members.b]\nid = 1",
                "# id = 1\n[members.a] # first\n  id = 2001 # old\n  x = true\n[members.b]\nid = 1",
            ),
            ("[members.\"a\"]\r\nid=0x1\r\n", "[members.\"a\"]\r\nid=2001\r\nx = true\r\n"),
            (
                "[members]\na = { y = 'é', id = 1 }",
                "[members]\na = { y = 'é', id = 2001, x = true }",
            ),
            ("members.a.id = 1", "members.a.id = 2001\nmembers.a.x = true"),
            ("members = { a.id = 1 }", "members = { a.id = 2001, a.x = true }"),
        ] {
            let changed = set_controller_value(text, "a", "id", "2001").unwrap();
            assert_eq!(set_controller_value(&changed, "a", "x", "true").as_deref(), Some(wanted));
            assert_eq!(set_controller_value(text, "c", "id", "1"), None);
            assert_eq!(set_controller_value(text, "a", "id", "not toml"), None);
        }
    }
}
