//! Brings claims that providers send in several forms into the one form that an account has.

use serde_json::{Map, Value};

use super::account::Account;

/// Returns the account with these claims. `roles` is the name or path of the claim with the roles.
pub(super) fn account(mut claims: Map<String, Value>, roles: &str) -> Account {
    // AD FS sends a list if a person has several addresses. `email_verified` can be about only one.
    if let Some(email) = claims.get_mut("email")
        && let Value::Array(addresses) = email
    {
        *email = addresses.first().cloned().unwrap_or_default();
    }
    // ZITADEL sends the roles as the keys of an object.
    if let Some(claim) = find(&mut claims, roles)
        && let Value::Object(entries) = claim
    {
        let granted =
            entries.iter().filter(|(_, it)| !matches!(it, Value::Null | Value::Bool(false)));
        *claim = granted.map(|(role, _)| role.as_str()).collect();
    }
    Account(claims)
}

fn find<'a>(claims: &'a mut Map<String, Value>, name: &str) -> Option<&'a mut Value> {
    if claims.contains_key(name) {
        return claims.get_mut(name);
    }
    let (first, rest) = name.split_once('.')?;
    rest.split('.').try_fold(claims.get_mut(first)?, |value, key| value.get_mut(key))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn read(claims: Value, roles: &str) -> Value {
        Value::Object(account(serde_json::from_value(claims).unwrap(), roles).0)
    }

    #[test]
    fn keys_of_an_object_are_roles_unless_they_are_denied() {
        let roles = json!({ "sre": { "1": "example.com" }, "shop": false, "mail": null });
        assert_eq!(read(json!({ "a.b": roles }), "a.b"), json!({ "a.b": ["sre"] }));
        assert_eq!(read(json!({ "a": { "b": roles } }), "a.b"), json!({ "a": { "b": ["sre"] } }));
        assert_eq!(read(json!({ "a": roles }), "groups"), json!({ "a": roles }));
    }

    #[test]
    fn only_the_first_of_several_addresses_counts() {
        let claims = json!({ "email": ["ann@example.com", "eve@example.com"] });
        assert_eq!(read(claims, "email"), json!({ "email": "ann@example.com" }));
    }
}
