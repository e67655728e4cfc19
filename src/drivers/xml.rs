//! A minimal XML reader for Route 53 responses. They have no attributes below the root, no CDATA,
//! and no element inside one of the same name.

/// Returns the raw content of each element called `name`.
pub(super) fn elements<'a>(xml: &'a str, name: &str) -> Vec<&'a str> {
    let open = format!("<{name}>");
    let close = format!("</{name}>");
    xml.split(&open).skip(1).filter_map(|rest| Some(rest.split_once(&close)?.0)).collect()
}

/// Returns the trimmed, unescaped text of each element called `name`.
pub(super) fn texts(xml: &str, name: &str) -> Vec<String> {
    let entities = [
        ("&quot;", "\""),
        ("&#34;", "\""),
        ("&apos;", "'"),
        ("&lt;", "<"),
        ("&gt;", ">"),
        ("&amp;", "&"),
    ];
    let text = |raw: &str| {
        entities.iter().fold(raw.trim().to_owned(), |text, (from, to)| text.replace(from, to))
    };
    elements(xml, name).into_iter().map(text).collect()
}

/// Returns the text of the first element called `name`, or an empty string.
pub(super) fn text(xml: &str, name: &str) -> String {
    texts(xml, name).into_iter().next().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn elements_are_found_by_their_whole_name() {
        let xml = "<Sets><Set><V> &quot;a&amp;lt;&quot; </V></Set><Set><V>b</V></Set><Set><V>cut";
        assert_eq!(elements(xml, "Set").len(), 2);
        assert_eq!(texts(xml, "V"), ["\"a&lt;\"", "b"]);
        assert_eq!(text(xml, "None"), "");
    }
}
