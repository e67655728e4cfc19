//! Finds the line of a setting after parsing, when its position is not available.

use toml::de::DeValue;

use super::{key_in_use, syntax};

/// Returns the line, starting at 1, of the value at a key path. Returns `None` if there is no such
/// value, or if the text is not TOML.
pub fn line_of(text: &str, path: &[&str]) -> Option<usize> {
    let top = syntax::parse(text, |_| {})?;
    let mut value = None;
    let mut table = Some(top.get_ref());
    for depth in 1..=path.len() {
        let within = table?;
        let found = within.get(key_in_use(&path[..depth], |key| within.contains_key(key)))?;
        (value, table) = (Some(found), found.get_ref().as_table());
    }
    let value = value?;
    // A list may span many lines, so point to its first element.
    let first = match value.get_ref() {
        DeValue::Array(list) => list.iter().next().map(|first| first.span()),
        _ => None,
    };
    let start = first.unwrap_or_else(|| value.span()).start;
    Some(1 + text.get(..start)?.bytes().filter(|byte| *byte == b'\n').count())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn line_is_found_by_key_path() {
        let text = "a = 1\n[b.\"c.d\"]\ne = [\n  \"x\",\n]\nf = []\n";
        assert_eq!(line_of(text, &["a"]), Some(1));
        assert_eq!(line_of(text, &["b", "c.d", "e"]), Some(4));
        assert_eq!(line_of(text, &["b", "c.d", "f"]), Some(6));
        for (text, path) in
            [(text, &["b", "c"][..]), (text, &["a", "x"]), (text, &[]), ("[", &["a"])]
        {
            assert_eq!(line_of(text, path), None, "{path:?}");
        }
    }
}
