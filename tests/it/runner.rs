//! Tests `tests/run` with parts that only note that they ran, and its cache of compiled crates.

use std::path::Path;
use std::process::Command;

use crate::evidence::TestDir;

/// A part passes unless the file `fail-NAME` exists. With `stop-NAME`, it interrupts the run once.
const PARTS: &str = r#"
prepare() { biplane=biplane; }
act() {
    echo "$part" >>target/ran
    ! rm "target/stop-$part" || { kill -TERM $$ && sleep 60; }
    [ ! -d target/kept ] || echo "  kept: $PWD/target/kept"
    [ ! -e "target/fail-$part" ]
}
part first $QUICK timed '' act
part second $QUICK timed first act
part third $QUICK timed second act
part long $LONG timed '' act
"#;

struct Checkout(TestDir);

impl Checkout {
    fn new() -> Self {
        let dir = TestDir::new();
        std::fs::create_dir_all(dir.path().join("tests/support")).unwrap();
        std::fs::create_dir(dir.path().join("target")).unwrap();
        for script in ["tests/run", "tests/support/evidence.sh"] {
            let original = Path::new(env!("CARGO_MANIFEST_DIR")).join(script);
            std::fs::copy(original, dir.path().join(script)).unwrap();
        }
        std::fs::write(dir.path().join("tests/support/parts.sh"), PARTS).unwrap();
        Self(dir)
    }

    fn create(&self, file: &str) {
        std::fs::write(self.0.path().join(file), "").unwrap();
    }

    /// Asserts the exit code of `tests/run ARGS…`, and the parts that it ran.
    #[track_caller]
    fn runs(&self, args: &[&str], code: i32, parts: &[&str]) {
        self.create("target/ran");
        let mut command = Command::new("bash");
        command.arg(self.0.path().join("tests/run")).args(["--jobs", "1"]).args(args);
        let ended = command.env_remove("CARGO_TARGET_DIR").output().unwrap();
        let ran = std::fs::read_to_string(self.0.path().join("target/ran")).unwrap();
        let ran: Vec<&str> = ran.lines().collect();
        assert_eq!((ended.status.code(), &ran[..]), (Some(code), parts), "{ended:?}");
    }
}

#[test]
fn named_part_runs_with_its_needs_and_unknown_name_is_refused() {
    let checkout = Checkout::new();
    checkout.runs(&["sec*"], 0, &["first", "second"]);
    checkout.runs(&["fourth"], 2, &[]);
}

#[test]
fn interrupted_run_resumes_unless_a_file_has_changed() {
    let checkout = Checkout::new();
    checkout.create("target/stop-second");
    checkout.runs(&[], 130, &["first", "second"]);
    checkout.runs(&["long"], 0, &["long"]);
    checkout.runs(&[], 0, &["second", "third"]);
    checkout.create("target/stop-third");
    checkout.runs(&[], 130, &["first", "second", "third"]);
    checkout.create("tests/new");
    checkout.runs(&[], 0, &["first", "second", "third"]);
}

#[test]
fn failure_is_remembered_until_its_part_passes() {
    let checkout = Checkout::new();
    checkout.create("target/fail-long");
    checkout.runs(&["long"], 1, &["long"]);
    checkout.runs(&[], 0, &["first", "second", "third"]);
    checkout.create("target/stop-long");
    checkout.runs(&["--failed"], 130, &["long"]);
    checkout.runs(&["--failed"], 1, &["long"]);
    std::fs::remove_file(checkout.0.path().join("target/fail-long")).unwrap();
    checkout.runs(&["--failed"], 0, &["long"]);
    checkout.runs(&["--failed"], 0, &[]);
}

#[test]
fn part_does_not_start_if_its_need_fails() {
    let checkout = Checkout::new();
    checkout.create("target/fail-second");
    checkout.runs(&[], 1, &["first", "second"]);
}

#[test]
fn failed_campaign_shows_how_to_replay_and_in_ci_its_logs() {
    let checkout = Checkout::new();
    let kept = checkout.0.path().join("target/kept");
    std::fs::create_dir_all(kept.join("journal")).unwrap();
    std::fs::write(kept.join("a.log"), "the disk is full\n").unwrap();
    checkout.create("target/kept/journal/segment");
    checkout.create("target/fail-first");
    for ci in ["", "true"] {
        let mut run = Command::new("bash");
        run.arg(checkout.0.path().join("tests/run")).env("CI", ci).env_remove("CARGO_TARGET_DIR");
        let output = String::from_utf8(run.output().unwrap().stdout).unwrap();
        assert!(output.contains("To replay: biplane replay /"), "{output}");
        assert_eq!(output.contains("the disk is full"), !ci.is_empty(), "{output}");
    }
}

/// Builds a small workspace in a new checkout, through the cache of `tests/support/dependencies.sh`. Prints the
/// crates that cargo compiled, and the program's output.
const CACHED_BUILD: &str = r#"
mkdir -p tests/support src/{same,edited,outside,path}
cp "$SCRIPT" tests/support/
echo "$1" >value
echo 'pub const IT: u8 = 0;' >src/same/lib.rs
echo "pub const IT: u8 = $1;" >src/edited/lib.rs
echo 'pub const IT: u8 = include!("../../value");' >src/outside/lib.rs
echo 'pub const IT: &str = env!("CARGO_MANIFEST_DIR");' >src/path/lib.rs
echo 'fn main() { println!("{} {}", biplane_edited::IT, biplane_outside::IT) }' >src/main.rs
printf '[workspace]\n[package]\nname = "biplane"\nedition = "2024"\n' >Cargo.toml
printf '[profile.ci]\ninherits = "dev"\nincremental = false\n[dependencies]\n' >>Cargo.toml
for it in same edited outside path; do
    printf '[package]\nname = "biplane-%s"\nedition = "2024"\n[lib]\npath = "lib.rs"\n' $it >src/$it/Cargo.toml
    echo "biplane-$it.path = 'src/$it'" >>Cargo.toml
done
touch -d 2020-01-01 src/edited/lib.rs
cargo generate-lockfile --offline
bash tests/support/dependencies.sh restore
cargo build --offline --color never --profile ci 2>&1 | grep -oP 'Compiling biplane-\K\w+' | sort | xargs
bash tests/support/dependencies.sh save
target/ci/biplane
"#;

#[test]
fn cache_spares_only_the_crates_that_are_the_same_in_another_checkout() {
    let dir = TestDir::new();
    let build = |value: &str| {
        let checkout = dir.path().join(value);
        std::fs::create_dir(&checkout).unwrap();
        let mut bash = Command::new("bash");
        bash.args(["-ec", CACHED_BUILD, "-", value]).current_dir(checkout);
        bash.env("SCRIPT", concat!(env!("CARGO_MANIFEST_DIR"), "/tests/support/dependencies.sh"));
        bash.env("BIPLANE_CACHE", dir.path()).env_remove("CARGO_TARGET_DIR");
        let ended = bash.output().unwrap();
        assert!(ended.status.success(), "{ended:?}");
        String::from_utf8(ended.stdout).unwrap()
    };
    assert_eq!(build("1"), "edited outside path same\n1 1\n");
    assert_eq!(build("2"), "edited outside path\n2 2\n");
}
