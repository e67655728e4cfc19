//! The headers that a listener or a rule sets and removes.

use std::borrow::Cow;

use hyper::header::{CONTENT_LENGTH, DATE, EXPECT, HOST, HeaderMap, HeaderName, HeaderValue};

use super::headers;

/// A fact about a request that a header's value can contain.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Variable {
    Client,
    Host,
    Scheme,
    Plane,
    RequestId,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Part {
    Text(HeaderValue),
    Variable(Variable),
}

/// The reason why a header cannot be set or removed.
#[derive(Debug, thiserror::Error)]
pub enum HeaderError {
    #[error("`{0}` is not the name of a header")]
    Name(String),
    #[error("the gateway itself manages `{0}`")]
    Managed(HeaderName),
    #[error("`Host` is set by `host` in [upstreams.ROUTE]")]
    Host,
    #[error("has a line break or another control character")]
    Value,
    #[error(
        "`{0}` is not one of ${{client}}, ${{host}}, ${{scheme}}, ${{plane}} and ${{request_id}}, or $$ for a dollar sign"
    )]
    Variable(String),
}

/// Sets or removes one header.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HeaderChange {
    name: HeaderName,
    /// `None` removes the header.
    value: Option<Vec<Part>>,
}

impl HeaderChange {
    /// Removes all lines of a header.
    pub fn remove(name: &str) -> Result<Self, HeaderError> {
        let name = HeaderName::try_from(name)
            .ok()
            .filter(|_| !name.contains('*'))
            .ok_or_else(|| HeaderError::Name(name.to_owned()))?;
        if name == HOST {
            return Err(HeaderError::Host);
        }
        if matches!(name, CONTENT_LENGTH | DATE | EXPECT) || headers::is_hop_by_hop(&name) {
            return Err(HeaderError::Managed(name));
        }
        Ok(Self { name, value: None })
    }

    /// Replaces all lines of a header. The value may contain variables, such as `${client}`.
    pub fn set(name: &str, value: &str) -> Result<Self, HeaderError> {
        let name = Self::remove(name)?.name;
        let text =
            |text: &str| text.as_bytes().try_into().map(Part::Text).map_err(|_| HeaderError::Value);
        let mut parts = Vec::new();
        let mut rest = value.trim();
        while let Some((before, after)) = rest.split_once('$') {
            parts.push(text(before)?);
            let end = if after.starts_with('$') { Some(0) } else { after.find('}') };
            let (word, after) = after.split_at(end.map_or(after.len(), |end| end + 1));
            parts.push(match word {
                "$" => text(word)?,
                "{client}" => Part::Variable(Variable::Client),
                "{host}" => Part::Variable(Variable::Host),
                "{scheme}" => Part::Variable(Variable::Scheme),
                "{plane}" => Part::Variable(Variable::Plane),
                "{request_id}" => Part::Variable(Variable::RequestId),
                _ => return Err(HeaderError::Variable(format!("${word}"))),
            });
            rest = after;
        }
        parts.push(text(rest)?);
        Ok(Self { name, value: Some(parts) })
    }

    /// Returns the header's name in lower case.
    pub fn name(&self) -> &str {
        self.name.as_str()
    }

    pub(super) fn apply<'a>(
        &self,
        headers: &mut HeaderMap,
        value_of: impl Fn(Variable) -> Cow<'a, str>,
    ) {
        let value = self.value.as_deref().and_then(|parts| {
            if let [Part::Text(fixed)] = parts {
                return Some(fixed.clone());
            }
            let mut value = Vec::new();
            for part in parts {
                match part {
                    Part::Text(text) => value.extend_from_slice(text.as_bytes()),
                    Part::Variable(it) => value.extend_from_slice(value_of(*it).as_bytes()),
                }
            }
            HeaderValue::from_bytes(value.trim_ascii()).ok().filter(|value| !value.is_empty())
        });
        match value {
            Some(value) => headers.insert(&self.name, value),
            None => headers.remove(&self.name),
        };
    }
}

/// Changes of headers, which are applied in order.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HeaderChanges {
    pub request: Vec<HeaderChange>,
    pub response: Vec<HeaderChange>,
}

impl HeaderChanges {
    /// Returns these changes, followed by `later`.
    pub(super) fn then(&self, later: &Self) -> Self {
        Self {
            request: [&self.request[..], &later.request].concat(),
            response: [&self.response[..], &later.response].concat(),
        }
    }

    pub(super) fn use_request_id(&self) -> bool {
        let mut values = self.request.iter().chain(&self.response).flat_map(|it| &it.value);
        values.any(|parts| parts.contains(&Part::Variable(Variable::RequestId)))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn any_text_is_a_value_once_its_dollar_signs_are_doubled(text in r"(\$|\{|\}|ü|host){1,12}") {
            let _ = HeaderChange::set("x", &text);
            let change = HeaderChange::set("x", &(text.replace('$', "$$") + "${host}"));
            let mut headers = HeaderMap::new();
            change.expect("a value").apply(&mut headers, |_| "!".into());
            let expected = text + "!";
            prop_assert_eq!(headers["x"].as_bytes(), expected.as_bytes());
        }
    }
}
