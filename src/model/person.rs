//! The names of people who log in by single sign-on.
//!
//! Such a name looks like `ann-sso-3f9a1c2b7d4e`. Its first part is for readers, and changes with
//! the person's e-mail address. The hex digits identify the provider and the person's account.

use sha2::{Digest as _, Sha256};

use super::PrincipalName;

/// The text between the readable part of a name and its hex digits.
const MARK: &str = "-sso-";
/// Number of hex digits at the end of a name.
const DIGITS: usize = 12;
/// Maximum length of the readable part of a name, in characters.
const READABLE_CHARS: usize = 32;

/// The identity of an account at an identity provider.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PersonId {
    provider: u16,
    account: u32,
}

impl PersonId {
    /// Derives the id from the claims `iss` and `sub`. The client counts as part of the provider,
    /// because some providers give a person another subject at each client.
    pub fn new(issuer: &str, client: &str, subject: &str) -> Self {
        let provider = Sha256::digest(format!("{issuer} {client}"));
        let account = Sha256::new().chain_update(provider).chain_update(subject).finalize();
        Self {
            provider: u16::from_be_bytes([provider[0], provider[1]]),
            account: u32::from_be_bytes([account[0], account[1], account[2], account[3]]),
        }
    }

    /// Returns the id at the end of a name, if the name has one.
    pub fn in_name(name: &str) -> Option<Self> {
        let (_, digits) = name.rsplit_once(MARK)?;
        if digits.len() != DIGITS || !digits.bytes().all(|byte| byte.is_ascii_hexdigit()) {
            return None;
        }
        let (provider, account) = digits.split_at(4);
        Some(Self {
            provider: u16::from_str_radix(provider, 16).ok()?,
            account: u32::from_str_radix(account, 16).ok()?,
        })
    }

    /// Returns whether both accounts are at the same provider. Only then do different ids show that
    /// there are two people.
    pub const fn shares_provider(self, other: Self) -> bool {
        self.provider == other.provider
    }

    /// Builds the person's name. It begins with the first of `labels` that has ASCII letters or
    /// digits, without the domain of an e-mail address.
    pub fn name<'a>(self, labels: impl IntoIterator<Item = &'a str>) -> PrincipalName {
        let readable = labels.into_iter().map(readable).find(|text| !text.is_empty());
        let readable = readable.as_deref().unwrap_or("user");
        let name = format!("{readable}{MARK}{:04x}{:08x}", self.provider, self.account);
        PrincipalName::new(&name).expect("the name is a short DNS label")
    }
}

fn readable(label: &str) -> String {
    let local = label.split('@').next().unwrap_or_default();
    let words = local.split(|c: char| !c.is_ascii_alphanumeric()).filter(|word| !word.is_empty());
    let mut text = words.collect::<Vec<_>>().join("-").to_ascii_lowercase();
    text.truncate(READABLE_CHARS);
    text.trim_end_matches('-').to_owned()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn name_is_readable_and_its_digits_never_change() {
        let ann = PersonId::new("https://id.example.com", "biplane", "248289761001");
        let name = |labels: &[&str]| ann.name(labels.iter().copied()).to_string();
        assert_eq!(name(&["Ann.O'Neil@example.com"]), "ann-o-neil-sso-6294e0d97547");
        assert_eq!(name(&["张三", "zhang3"]), "zhang3-sso-6294e0d97547");
        assert_eq!(name(&[]), "user-sso-6294e0d97547");
    }

    #[test]
    fn ordinary_name_has_no_id() {
        for name in ["ann", "ann-sso-1", "ann-3f9a1c2b7d4e", "ann-sso-3f9a1c2b7d4e-2"] {
            assert_eq!(PersonId::in_name(name), None, "{name}");
        }
    }

    proptest! {
        #[test]
        fn no_label_changes_the_id(label in "(.|-sso-0{12}|[a-z.]{9}){0,12}", subject in ".*") {
            let id = PersonId::new("https://id.example.com", "biplane", &subject);
            prop_assert_eq!(PersonId::in_name(id.name([label.as_str()]).as_str()), Some(id));
        }
    }
}
