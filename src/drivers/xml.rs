//! Finds elements in Route 53's responses. They stay raw XML, because a deletion must repeat a record
//! set exactly.

use quick_xml::Reader;
use quick_xml::escape::unescape;
use quick_xml::events::Event;

/// Returns the raw content of each element called `name`, up to the first syntax error.
pub(super) fn elements<'a>(xml: &'a str, name: &str) -> Vec<&'a str> {
    let mut reader = Reader::from_str(xml);
    let mut found = Vec::new();
    loop {
        match reader.read_event() {
            Ok(Event::Start(tag)) if tag.name().0 == name => {
                let Ok(span) = reader.read_to_end(tag.name()) else { return found };
                found.extend(xml.get(span.start as usize..span.end as usize));
            }
            Ok(Event::Eof) | Err(_) => return found,
            Ok(_) => {}
        }
    }
}

/// Returns the trimmed, unescaped text of each element called `name`.
pub(super) fn texts(xml: &str, name: &str) -> Vec<String> {
    let text = |raw: &str| unescape(raw).map_or_else(|_| raw.to_owned(), String::from);
    elements(xml, name).into_iter().map(str::trim).map(text).collect()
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
