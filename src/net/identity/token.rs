//! Clients' API tokens. A token is shown once, and stored only as a hash.

use std::collections::BTreeSet;
use std::path::Path;

use biplane_files::{TEXT_BYTES, read_text};
use biplane_model::{AccessRole, GroupName, Principal, PrincipalName, TeamName, WallTime};
use sha2::{Digest, Sha256};

use super::IdentityError;

/// The prefix of every token, so that operators and secret scanners recognise one.
const PREFIX: &str = "bp_";
/// Maximum number of tokens in a file.
pub(super) const TOKENS_MAX: usize = 10_000;

/// One line of the tokens file: `NAME ROLE SHA256`, optionally followed by `groups=A,B`,
/// `teams=A,B` and `until=YYYY-MM-DD`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TokenEntry {
    /// The token's owner, role and scope.
    pub principal: Principal,
    /// The SHA-256 hash of the token, in hex.
    pub hash: String,
    /// The token's expiry time.
    pub expires: Option<WallTime>,
}

/// The tokens that may use the API.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Tokens {
    entries: Vec<TokenEntry>,
}

/// Returns a token made from 32 bytes of entropy, and its hash.
pub fn new_token(entropy: [u8; 32]) -> (String, String) {
    let token = format!("{PREFIX}{}", hex::encode(entropy));
    let hash = token_hash(&token);
    (token, hash)
}

/// Returns the SHA-256 hash of a token, in hex. Tokens are random, so a fast hash is enough.
pub fn token_hash(token: &str) -> String {
    hex::encode(Sha256::digest(token.as_bytes()))
}

/// The reason why the text of a tokens file is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TokenFileError {
    #[error("line {line}: {why}")]
    Line { line: usize, why: String },
    #[error("more than {TOKENS_MAX} tokens")]
    TooMany,
    #[error(
        "it holds no token, so no client could use this controller's API: write NAME admin SHA256"
    )]
    Empty,
}

/// The reason why a presented token is rejected.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TokenError {
    #[error("the token is not known here")]
    Unknown,
    #[error("the token of `{owner}` has expired: it was valid until {until}")]
    Expired { owner: PrincipalName, until: WallTime },
}

impl Tokens {
    /// Reads a tokens file. Empty lines and lines that start with `#` are skipped.
    pub fn load(path: &Path) -> Result<Self, IdentityError> {
        let fault = |why: String| IdentityError::File { file: path.display().to_string(), why };
        let text = read_text(path, TEXT_BYTES).map_err(|error| fault(error.to_string()))?;
        Self::parse(&text).map_err(|error| fault(error.to_string()))
    }

    /// Parses the text of a tokens file.
    pub fn parse(text: &str) -> Result<Self, TokenFileError> {
        let mut entries = Vec::new();
        for (number, line) in text.lines().enumerate() {
            let line = line.trim();
            if line.is_empty() || line.starts_with('#') {
                continue;
            }
            entries.push(
                read_line(line).map_err(|why| TokenFileError::Line { line: number + 1, why })?,
            );
            if entries.len() > TOKENS_MAX {
                return Err(TokenFileError::TooMany);
            }
        }
        if entries.is_empty() {
            return Err(TokenFileError::Empty);
        }
        Ok(Self { entries })
    }

    /// Returns the names of the lines that have no effect, because a later line has the same hash.
    pub fn overridden(&self) -> Vec<&PrincipalName> {
        let mut later = BTreeSet::new();
        let overridden = self.entries.iter().rev().filter(|entry| !later.insert(&entry.hash));
        overridden.map(|entry| &entry.principal.name).collect()
    }

    pub fn has(&self, name: &PrincipalName) -> bool {
        self.entries.iter().any(|entry| entry.principal.name == *name)
    }

    /// Returns the latest expiry of the tokens with this name. `None` if one never expires, or
    /// there is none.
    pub fn expires(&self, name: &PrincipalName) -> Option<WallTime> {
        let named = self.entries.iter().filter(|entry| entry.principal.name == *name);
        named.map(|entry| entry.expires).collect::<Option<Vec<_>>>()?.into_iter().max()
    }

    /// Returns whether no token is valid at `now`.
    pub fn are_all_expired(&self, now: WallTime) -> bool {
        self.entries.iter().all(|entry| entry.expires.is_some_and(|until| until <= now))
    }

    /// Returns the owner of the token with this hash at `now`, or the reason for rejection. The comparison takes
    /// constant time.
    pub fn check(&self, hash: &str, now: WallTime) -> Result<Principal, TokenError> {
        let mut found = None;
        for entry in &self.entries {
            let pairs = entry.hash.bytes().zip(hash.bytes());
            let differs = pairs.fold(0, |differs, (a, b)| differs | (a ^ b));
            if differs == 0 && entry.hash.len() == hash.len() {
                found = Some(entry);
            }
        }
        let entry = found.ok_or(TokenError::Unknown)?;
        match entry.expires.filter(|until| *until <= now) {
            Some(until) => Err(TokenError::Expired { owner: entry.principal.name.clone(), until }),
            None => Ok(entry.principal.clone()),
        }
    }
}

/// Parses one line. An error quotes no word of it: the word may be a pasted token, and the error
/// becomes the text of an alarm.
fn read_line(line: &str) -> Result<TokenEntry, String> {
    let mut words = line.split_whitespace();
    let (Some(name), Some(role), Some(hash)) = (words.next(), words.next(), words.next()) else {
        return Err("write NAME ROLE SHA256".to_owned());
    };
    let name = PrincipalName::new(name).map_err(|_| {
        "the first word is not a name: use 1 to 63 of the characters a-z 0-9 and -, with a letter or digit at both ends"
    })?;
    let role: AccessRole = role.parse().map_err(|_| {
        let roles = AccessRole::ALL.map(AccessRole::as_str).join(", ");
        format!("the second word is not a role: write one of {roles}")
    })?;
    if hash.len() != 64 || !hash.bytes().all(|b| b.is_ascii_hexdigit()) {
        return Err("the hash is 64 hex digits, the SHA-256 of the token".to_owned());
    }
    let mut entry = TokenEntry {
        principal: Principal::new(name, role),
        hash: hash.to_ascii_lowercase(),
        expires: None,
    };
    for (number, word) in (4..).zip(words) {
        match word.split_once('=') {
            Some(("groups", groups)) if role != AccessRole::Admin => {
                let names = groups.split(',').map(GroupName::new);
                entry.principal.groups = names
                    .collect::<Result<_, _>>()
                    .map_err(|_| "`groups` is not a list of names: write groups=A,B")?;
            }
            Some(("teams", teams)) if role != AccessRole::Admin => {
                let names = teams.split(',').map(TeamName::new);
                entry.principal.teams = names
                    .collect::<Result<_, _>>()
                    .map_err(|_| "`teams` is not a list of names: write teams=A,B")?;
            }
            Some(("groups" | "teams", _)) => {
                return Err("an admin cannot be limited to some groups".to_owned());
            }
            Some(("until", date)) => {
                let until = WallTime::of_date(date);
                let why = "`until` is not a day: write until=YYYY-MM-DD, its first moment in UTC";
                entry.expires = Some(until.ok_or(why)?);
            }
            _ => {
                return Err(format!(
                    "word {number} is not groups=A,B, teams=A,B or until=YYYY-MM-DD"
                ));
            }
        }
    }
    Ok(entry)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn error_names_the_line_and_does_not_quote_a_pasted_token() {
        let (token, hash) = new_token([7; 32]);
        for line in [
            format!("{token} viewer {hash}"),
            format!("ann {token} {hash}"),
            format!("ann viewer {token}"),
            format!("ann viewer {hash} {token}"),
            format!("ann viewer {hash} groups={token}"),
            format!("ann viewer {hash} until={token}"),
        ] {
            let output = Tokens::parse(&format!("\n{line}")).unwrap_err().to_string();
            assert!(output.starts_with("line 2: ") && !output.contains(&token), "{output}");
        }
    }
}
