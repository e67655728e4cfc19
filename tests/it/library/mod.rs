//! Runs programs that use Biplane as a library, as released versions have offered it.

#[allow(deprecated, reason = "the program is never edited")]
#[rustfmt::skip]
mod ede3ff92;

use biplane_model::bits::hex;
use sha2::{Digest as _, Sha256};

use crate::world::World;

#[test]
fn program_for_ede3ff92_is_unchanged() {
    assert_eq!(
        hex(&Sha256::digest(include_bytes!("ede3ff92.rs"))[..8]),
        "56085519e6ee2b99",
        "restore the program, and change the library until it compiles"
    );
}

#[test]
fn program_for_ede3ff92_works_with_this_version() {
    ede3ff92::builds_every_request_body();
    ede3ff92::simulates_a_lost_plane();
    ede3ff92::parses_every_kind_of_file();
    let world = World::steady();
    let runtime = tokio::runtime::Runtime::new().unwrap();
    runtime.block_on(ede3ff92::operates_a_cluster(&world.cluster_dir()));
}

#[test]
fn new_request_bodies_are_those_of_a_client_that_names_only_the_group() {
    use biplane::edge::api::{DrillBody, ShiftBody};

    let group = biplane_model::GroupName::new("shop").unwrap();
    let json = r#"{"group": "shop"}"#;
    assert_eq!(DrillBody::new(group.clone()), serde_json::from_str(json).unwrap());
    assert_eq!(ShiftBody::new(group), serde_json::from_str(json).unwrap());
}
