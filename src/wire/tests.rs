//! The same types with these derives and with serde's: equal bytes, values and errors, also for damaged input.

use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::{Data, Decode, Encode, Sink, binary, json};

macro_rules! types {
    ($module:ident, $write:path, $read:path, $bytes:literal) => {
        mod $module {
            use std::collections::VecDeque;
            use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
            use std::sync::Arc;

            #[derive(Debug, $write, $read)]
            pub(super) struct All {
                numbers: (u8, u16, u32, u64, usize, i32, i64, f64),
                addresses: (IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr),
                span: std::time::Duration,
                maybe: Option<Box<Pair>>,
                r#type: [Plain; 2],
                steps: VecDeque<Step>,
                results: Arc<[Result<(), Arc<str>>]>,
                even: Even,
                #[serde(with = $bytes, rename = "raw")]
                bytes: Vec<u8>,
                #[serde(skip)]
                _cache: u8,
                #[serde(default = "seven")]
                last: u8,
            }

            const fn seven() -> u8 {
                7
            }

            #[derive(Debug, $write, $read)]
            struct Pair(bool, Wrapper<String>);

            #[derive(Debug, $write, $read)]
            struct Wrapper<T>(T);

            #[derive(Debug, $write, $read)]
            #[serde(rename_all = "lowercase")]
            enum Plain {
                FirstOne,
                #[serde(rename = "2nd")]
                Second,
            }

            #[derive(Debug, $write, $read)]
            #[serde(rename_all = "kebab-case", deny_unknown_fields)]
            enum Step {
                NoFields,
                Empty {},
                One(Option<u8>),
                Two(u8, Plain),
                Named { first_field: u8, other: Option<u8> },
            }

            #[derive(Clone, Debug, $write, $read)]
            #[serde(into = "u8", try_from = "u8")]
            struct Even(u8);

            impl From<Even> for u8 {
                fn from(even: Even) -> Self {
                    even.0 * 2
                }
            }

            impl TryFrom<u8> for Even {
                type Error = &'static str;

                fn try_from(number: u8) -> Result<Self, Self::Error> {
                    number.is_multiple_of(2).then_some(Self(number / 2)).ok_or("it is odd")
                }
            }

            #[derive(Debug, $write, $read)]
            #[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
            pub(super) struct Sparse {
                #[serde(skip_serializing_if = "Vec::is_empty")]
                some_items: Vec<u8>,
                count: u8,
                #[serde(default)]
                any: serde_json::Value,
            }

            impl Default for Sparse {
                fn default() -> Self {
                    Self { some_items: vec![1], count: 2, any: 3.into() }
                }
            }

            #[derive(Debug, $write, $read)]
            pub(super) struct Flat {
                a: u8,
                #[serde(flatten)]
                middle: Middle,
                #[serde(flatten)]
                end: End,
            }

            #[derive(Debug, $write, $read)]
            struct Middle {
                #[serde(flatten)]
                inner: Inner,
                #[serde(skip_serializing_if = "Option::is_none")]
                c: Option<u8>,
            }

            #[derive(Debug, $write, $read)]
            struct Inner {
                b: String,
            }

            #[derive(Debug, $write, $read)]
            struct End {
                #[serde(default)]
                d: Vec<u8>,
            }
        }
    };
}

types!(ours, biplane_wire::Encode, biplane_wire::Decode, "biplane_wire::byte_string");
types!(theirs, serde::Serialize, serde::Deserialize, "serde_bytes");

fn all() -> Value {
    json!({
        "numbers": [200, 300, 70_000, 5_000_000_000_u64, 4, -5, -6, 0.5],
        "addresses": ["192.0.2.1", "192.0.2.2", "2001:db8::1", "[::1]:53"],
        "span": { "secs": 1, "nanos": 2 },
        "maybe": [true, "é\n"],
        "type": ["firstone", "2nd"],
        "steps": [
            "no-fields", { "no-fields": null }, { "empty": {} }, { "one": 1 }, { "two": [1, "2nd"] },
            { "named": { "first_field": 1, "other": 2 } },
        ],
        "results": [{ "Ok": null }, { "Err": "why" }],
        "even": 4, "raw": [1, 2], "last": 9,
    })
}

/// The value with each of its parts, in turn, replaced, left out or repeated, as text.
fn changed(value: &Value) -> Vec<String> {
    let others =
        ["null", "true", "3", "-1", "999", r#""one""#, "[]", "[1]", "[[1]]", "{}", r#"{"x":1}"#];
    let mut all = Vec::from(others.map(String::from));
    let (parts, open, close): (Vec<_>, _, _) = match value {
        Value::Array(items) => (items.iter().map(|it| (String::new(), it)).collect(), '[', ']'),
        Value::Object(map) => {
            (map.iter().map(|(key, it)| (format!("{key:?}:"), it)).collect(), '{', '}')
        }
        _ => return all,
    };
    let texts: Vec<_> = parts.iter().map(|(key, part)| format!("{key}{part}")).collect();
    for (at, (key, part)) in parts.iter().enumerate() {
        let replaced = changed(part).into_iter().map(|part| vec![format!("{key}{part}")]);
        let unknown = vec![r#""new":[{}]"#.to_owned(), texts[at].clone()];
        for new in replaced.chain([vec![], vec![texts[at].clone(); 2], unknown]) {
            all.push(format!(
                "{open}{}{close}",
                [&texts[..at], &new, &texts[at + 1..]].concat().join(",")
            ));
        }
    }
    all
}

/// The bytes cut at each place, and with each one replaced by a few others.
fn damaged(bytes: &[u8], others: &[u8]) -> Vec<Vec<u8>> {
    let mut all = vec![[bytes, b"x"].concat(), bytes.to_vec()];
    for at in 0..bytes.len() {
        all.push(bytes[..at].to_vec());
        all.extend(others.iter().map(|byte| [&bytes[..at], &[*byte], &bytes[at + 1..]].concat()));
    }
    all
}

fn compare_json<Ours, Theirs>(good: &Value, said: fn(serde_json::Error) -> String)
where
    Ours: Encode + Decode + std::fmt::Debug,
    Theirs: serde::Serialize + DeserializeOwned + std::fmt::Debug,
{
    json::from_str::<Ours>(&good.to_string()).expect("the sample is good");
    let damaged = damaged(good.to_string().as_bytes(), b"\"{}[],:0x ");
    for text in damaged.into_iter().flat_map(String::from_utf8).chain(changed(good)) {
        let ours =
            json::from_str(&text).map(|it: Ours| (format!("{it:?}"), json::to_string(&it).ok()));
        let theirs = serde_json::from_str(&text)
            .map(|it: Theirs| (format!("{it:?}"), serde_json::to_string(&it).ok()));
        assert_eq!(ours.map_err(said), theirs.map_err(said), "{text}");
    }
}

/// A refusal of an unknown command stores the error, so members must agree on its words and its position.
#[test]
fn json_gives_the_same_values_bytes_and_errors() {
    compare_json::<ours::All, theirs::All>(&all(), |error| error.to_string());
    let sparse = json!({ "some-items": [4], "count": 5, "any": { "a": [1.5] } });
    compare_json::<ours::Sparse, theirs::Sparse>(&sparse, |error| error.to_string());
}

/// Serde finds a fault in a flattened struct only at the end of the map, so its errors name another position.
#[test]
fn flattened_structs_accept_and_refuse_the_same() {
    let flat = json!({ "a": 1, "b": "two", "c": 3, "d": [4] });
    compare_json::<ours::Flat, theirs::Flat>(&flat, |_| String::new());
}

#[test]
fn the_binary_format_gives_the_same_values_bytes_and_errors() {
    let good = postcard::to_stdvec(&serde_json::from_value::<theirs::All>(all()).unwrap()).unwrap();
    assert_eq!(
        postcard::to_stdvec(&serde_json::from_value::<ours::All>(all()).unwrap()).unwrap(),
        good
    );
    for bytes in damaged(&good, &[0, 1, 2, 5, 0x7f, 0x80, 0xff]) {
        let ours = binary::take_from_bytes::<ours::All>(&bytes);
        let theirs = postcard::take_from_bytes::<theirs::All>(&bytes);
        assert_eq!(
            ours.map(|(it, rest)| (format!("{it:?}"), binary::to_vec(&it), rest)),
            theirs.map(|(it, rest)| (format!("{it:?}"), postcard::to_stdvec(&it), rest)),
            "{bytes:?}"
        );
    }
}

#[test]
fn the_first_error_of_a_part_or_of_the_writer_fails_the_whole() {
    struct Broken(&'static str);
    impl Encode for Broken {
        fn encode(&self, to: Sink<'_>) {
            to(Data::Error(self.0));
        }
    }
    let items = vec![None, Some(Broken("first")), Some(Broken("second")), None];
    assert_eq!(json::to_vec(&items).unwrap_err().to_string(), "first");
    assert!(json::to_writer(&mut [0; 3].as_mut_slice(), &"too long").unwrap_err().is_io());
}

#[test]
fn deep_nesting_and_bytes_that_are_no_text_are_refused() {
    #[derive(Debug, Decode)]
    struct Tree(#[expect(dead_code, reason = "it is only read")] Vec<Self>);
    let error = json::from_str::<Tree>(&"[".repeat(100_000)).unwrap_err();
    assert!(error.to_string().contains("recursion limit"), "{error}");
    let error = json::from_slice::<String>(b"\"\xff\"").unwrap_err();
    assert!(error.to_string().contains("utf-8"), "{error}");
}

#[test]
fn a_type_that_fails_without_a_reason_still_gives_an_error() {
    #[derive(Debug)]
    struct Silent;
    impl Decode for Silent {
        fn decode(_: &mut dyn super::Source) -> Option<Self> {
            None
        }
    }
    assert_eq!(json::from_str::<Silent>("1").unwrap_err().to_string(), "invalid value");
}
