//! Recognises the sentences of older controllers, which send or store a text where newer ones have a
//! kind. No other Rust code decides by text that people read. The patterns are the catalogue's legacy
//! sentences, which never change.

use std::collections::BTreeMap;

use smol_str::SmolStr;

use super::value::Reason;

/// Returns a reason of `kind`, if `text` begins as `template` demands. Its fields are texts.
pub(super) fn parse(kind: &'static str, template: &'static str, text: &str) -> Option<Reason> {
    Some(Reason::of_kind(SmolStr::new_static(kind), fields(template, text)?))
}

/// Returns whether a part of `text` fits `template`.
pub(super) fn mentions(template: &'static str, text: &str) -> bool {
    let start = template.split('{').next().unwrap_or_default();
    text.find(start).is_some_and(|at| fields(template, &text[at..]).is_some())
}

/// Splits `text` at the fixed words of `template`, which must have no optional part.
fn fields(template: &'static str, text: &str) -> Option<Vec<(SmolStr, Reason)>> {
    let mut pieces = template.split(['{', '}']);
    let mut rest = text.strip_prefix(pieces.next()?)?;
    // A template may name a field twice.
    let mut fields = BTreeMap::new();
    while let (Some(field), Some(words)) = (pieces.next(), pieces.next()) {
        let (value, after) = if words.is_empty() { (rest, "") } else { rest.split_once(words)? };
        let name = field.split_once(':').map_or(field, |(name, _style)| name);
        fields.entry(SmolStr::new_static(name)).or_insert_with(|| value.into());
        rest = after;
    }
    Some(fields.into_iter().collect())
}
