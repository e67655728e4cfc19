//! The `Reason` type, which records, events, refusals and alarms store instead of a sentence.

use std::sync::Arc;

use smol_str::SmolStr;

/// The name of the optional field that `with_detail` can add to a reason of any kind. Catalogue
/// entries must not declare a field with this name.
pub(super) const DETAIL: &str = "detail";

/// An explanation: either plain text, or a kind from the catalogue with named fields. The value of
/// a field is a `Reason` too, which may also be a number or a list. Cloning is cheap.
///
/// Plain text comes from an operator, from another program, or from a ruleset below 9. `Display`
/// renders the text that users see, which may change between versions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reason(pub(super) Value);

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Value {
    Text(SmolStr),
    Number(u64),
    List(Arc<[Reason]>),
    Kind(Arc<Node>),
}

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Node {
    pub(super) kind: SmolStr,
    /// The non-empty fields, sorted by name.
    pub(super) fields: Box<[(SmolStr, Reason)]>,
}

impl Default for Reason {
    fn default() -> Self {
        Self::from("")
    }
}

impl From<&str> for Reason {
    fn from(text: &str) -> Self {
        Self(Value::Text(text.into()))
    }
}

impl From<String> for Reason {
    fn from(text: String) -> Self {
        Self::from(text.as_str())
    }
}

impl Reason {
    pub(super) fn of_kind(kind: SmolStr, mut fields: Vec<(SmolStr, Self)>) -> Self {
        fields.retain(|(_, value)| !value.is_empty());
        fields.sort_by(|one, other| one.0.cmp(&other.0));
        Self(Value::Kind(Arc::new(Node { kind, fields: fields.into() })))
    }

    /// Adds the field `detail`, which is rendered after the sentence. The kind and the other
    /// fields, on which clients rely, do not change. Plain text is returned as it is. Details are
    /// stored from ruleset 12 on.
    #[must_use]
    pub fn with_detail(self, detail: Self) -> Self {
        let Value::Kind(node) = &self.0 else { return self };
        let others = node.fields.iter().filter(|(name, _)| name != DETAIL).cloned();
        let fields = others.chain([(SmolStr::new_static(DETAIL), detail)]).collect();
        Self::of_kind(node.kind.clone(), fields)
    }

    /// Returns whether no reason was given.
    pub fn is_empty(&self) -> bool {
        match &self.0 {
            Value::Text(text) => text.is_empty(),
            Value::List(items) => items.is_empty(),
            Value::Number(_) | Value::Kind(_) => false,
        }
    }

    pub fn clear(&mut self) {
        *self = Self::default();
    }

    /// Returns the text if this is plain text.
    pub fn as_text(&self) -> Option<&str> {
        if let Value::Text(text) = &self.0 { Some(text) } else { None }
    }

    /// Returns the name of the kind, or `None` for plain text.
    pub fn kind(&self) -> Option<&str> {
        if let Value::Kind(node) = &self.0 { Some(&node.kind) } else { None }
    }

    /// Returns whether this value has a kind, or is a list that contains one.
    pub(super) fn has_kind(&self) -> bool {
        self.kind().is_some()
            || matches!(&self.0, Value::List(items) if items.iter().any(Self::has_kind))
    }

    /// Returns the field `name`, or `None` if it is missing or empty.
    pub fn field(&self, name: &str) -> Option<&Self> {
        let Value::Kind(node) = &self.0 else { return None };
        node.fields.iter().find(|(known, _)| known == name).map(|(_, value)| value)
    }

    /// Returns a copy with each text truncated to `max` characters, and each list cut off once its
    /// items add up to about `max` characters.
    pub fn shortened(&self, max: usize) -> Self {
        match &self.0 {
            Value::Text(text) if text.len() > max => {
                text.chars().take(max).collect::<String>().into()
            }
            Value::List(items) if self.size() > max => {
                let mut used = 0;
                let fits = |item: &&Self| {
                    let room = used < max;
                    used += item.size();
                    room
                };
                Self(Value::List(
                    items.iter().take_while(fits).map(|it| it.shortened(max)).collect(),
                ))
            }
            Value::Kind(node) if self.size() > max => {
                let fields = node.fields.iter().map(|(name, it)| (name.clone(), it.shortened(max)));
                Self::of_kind(node.kind.clone(), fields.collect())
            }
            _ => self.clone(),
        }
    }

    /// Returns the number of characters in all texts, plus one for each value.
    fn size(&self) -> usize {
        1 + match &self.0 {
            Value::Text(text) => text.chars().count(),
            Value::Number(_) => 0,
            Value::List(items) => items.iter().map(Self::size).sum(),
            Value::Kind(node) => node.fields.iter().map(|(_, value)| value.size()).sum(),
        }
    }

    /// Returns whether the two are equal apart from numbers.
    pub(super) fn same_shape(&self, other: &Self) -> bool {
        match (&self.0, &other.0) {
            (Value::Number(_), Value::Number(_)) => true,
            (Value::List(one), Value::List(other)) => {
                one.len() == other.len() && one.iter().zip(&**other).all(|(a, b)| a.same_shape(b))
            }
            (Value::Kind(one), Value::Kind(other)) => {
                let mut pairs = one.fields.iter().zip(&other.fields);
                one.kind == other.kind
                    && one.fields.len() == other.fields.len()
                    && pairs.all(|(a, b)| a.0 == b.0 && a.1.same_shape(&b.1))
            }
            _ => self == other,
        }
    }
}
