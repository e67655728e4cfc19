#!/usr/bin/env python3
"""Compares the library's public API with that of the last release, by the rules in docs/CONTRIBUTING.md.

usage: tests/support/public-api.py check [CARGO OPTION...]
       tests/support/public-api.py record [CARGO OPTION...]   at a release: checks, then writes tests/data/public-api.txt
"""

import doctest
import json
import os
import re
import subprocess
import sys
import tempfile
from pathlib import Path

sys.dont_write_bytecode = True
from rustdoc_api import Library

ROOT = Path(__file__).resolve().parents[2]
RELEASED = ROOT / "tests/data/public-api.txt"
# What `src/lib.rs` offers to other programs, beside the bodies and documents of the API.
OFFERED = re.compile(r"(config|kernel::domain|sim::campaign)::\w+|edge::api::client::ApiClient|sim::scenario::Scenario")
SETTINGS = re.compile(r"config::\w+Settings")
# These depend on the compiler's version or on a feature for tests.
IGNORED_TRAITS = {"Freeze", "UnsafeUnpin", "StructuralPartialEq", "TrivialClone", "UnwindSafe", "RefUnwindSafe", "Unpin", "JsonSchema"}
# Set when cargo runs this script in place of rustdoc.
JSON_DIRECTORY = "BIPLANE_RUSTDOC_JSON"


def write_json(directory, cargo_options):
    """For doctests, cargo gives rustdoc the crates that the tests have built. `cargo doc` would compile them all again."""
    environment = os.environ | {"RUSTDOC": str(Path(__file__).resolve()), JSON_DIRECTORY: str(directory)}
    if subprocess.run(["cargo", "test", "--quiet", "--workspace", "--doc", *cargo_options], cwd=ROOT, env=environment).returncode:
        sys.exit("The API was not compared, because cargo failed.")


def run_rustdoc(arguments):
    options = ["-Zunstable-options", "--output-format=json", "--document-hidden-items", "--cap-lints=allow", "-o", os.environ[JSON_DIRECTORY]]
    # The JSON is not yet a stable output of rustdoc.
    os.execvpe("rustdoc", ["rustdoc", *(word for word in arguments if word != "--test"), *options], os.environ | {"RUSTC_BOOTSTRAP": "1"})


def is_document(item):
    return any(trait["path"].endswith(("Serialize", "Deserialize")) for trait in item.traits())


def types_of_api(library, schemas):
    """Returns the types that a part of the OpenAPI document refers to."""
    names = set(re.findall(r'"#/components/schemas/(\w+)"', json.dumps(schemas)))
    named = (item for path, item in library.paths.items() if item and item.name in names and path.startswith(("edge::api::", "kernel::")))
    return [item for item in named if is_document(item)]


def describe(library, openapi):
    """Returns the shape of each path, which is empty for internal items."""
    roots = [item for path, item in library.paths.items() if item and OFFERED.fullmatch(path)]
    roots += [item for path, item in library.paths.items() if item and re.fullmatch(r"edge::api::\w+", path) and is_document(item)]
    offered = library.reachable(roots + [method for root in roots for method in root.methods()] + types_of_api(library, openapi["paths"]))
    shapes = {}

    def add(path, item, is_offered):
        shapes[path] = library.shape(item) if is_offered else ""
        for member in item.parts() + item.methods():
            if member.kind != "struct_field":
                add(f"{path}::{member.name}", member, is_offered)
            elif is_offered:
                add(f"{path}.{member.name}", member, is_offered)
        for trait in item.traits() if is_offered else []:
            if (name := library.show(item.crate, trait)) not in IGNORED_TRAITS:
                shapes[f"{path} implements {name}"] = ""

    for path, item in library.paths.items():
        if item and library.name(item) == path:
            add(path, item, item.key in offered)
        else:
            shapes[path] = f"= {library.name(item)}" if item else ""
    # A public field can lead to a type that has no public path.
    for item in offered.values():
        if item.kind in ("struct", "enum", "type_alias") and item.key not in library.names:
            add(item.name, item, True)
    return shapes


def built_by_programs(library, openapi):
    """Returns the names of request bodies, settings and their parts. The cluster is the parser's, also where settings hold one."""
    bodies = [operation.get("requestBody") for route in openapi["paths"].values() for operation in route.values()]
    settings = [item for path, item in library.paths.items() if SETTINGS.fullmatch(path)]
    found = library.reachable(settings + types_of_api(library, bodies), without={library.paths["kernel::ledger::Cluster"].key})
    return {library.name(item) for item in found.values() if item.kind in ("struct", "enum")}


def is_announced_list(path, old, new, changelog):
    """Returns whether an enum's list of its variants has grown, and the changelog says so."""
    before, after = (re.fullmatch(r"assoc_const \[Self (\d+)\]", shape) for shape in (old, new))
    return path.endswith("::ALL") and before and after and int(before[1]) < int(after[1]) and f"`{'::'.join(path.split('::')[-2:])}`" in changelog


def breaks(old, new, fixed, changelog):
    """Yields each broken promise.

    >>> old = {"a::B": "exhaustive named struct", "a::B.x": "u8", "a::E": "exhaustive enum", "a::internal": ""}
    >>> list(breaks(old, old | {"a::New": "enum", "a::B::new": "fn() -> Self", "a::internal": "fn() -> u8"}, {"a::B"}, ""))
    []
    >>> list(breaks(old | {"a::gone": ""}, old | {"a::B.x": "u16"}, set(), ""))
    ['a::B.x: was `u8`, and is now `u16`', 'a::gone: no longer exists']
    >>> grown = old | {"a::B.y": "u8", "a::E::V": "exhaustive unit variant"}
    >>> list(breaks(old, grown, set(), "`B.y`"))
    ['a::E::V: is new. Name it as `E::V` under "Unreleased" in docs/CHANGELOG.md']
    >>> list(breaks(old, grown, {"a::B"}, "`B.y`, `E::V`"))
    ['a::B.y: is new in a request body or in settings. Put it into a new type']
    >>> lists = [{"a::E::ALL": f"assoc_const [Self {length}]"} for length in (1, 2)]
    >>> [len(list(breaks(*pair, set(), text))) for pair, text in ((lists, "`E::ALL`"), (lists, ""), (lists[::-1], "`E::ALL`"))]
    [0, 1, 1]
    >>> list(breaks({}, {"config::File": "exhaustive named struct"}, set(), ""))
    ['config::File: is new. Mark it #[non_exhaustive], so that it can grow']
    """
    for path, shape in sorted(old.items()):
        if path not in new:
            yield f"{path}: no longer exists"
        elif shape and new[path] != shape and not is_announced_list(path, shape, new[path], changelog):
            yield f"{path}: was `{shape}`, and is now `{new[path] or 'internal'}`"
    for path in sorted(new.keys() - old.keys()):
        if re.fullmatch(r"(config|edge::api)::\w+", path) and new[path].startswith("exhaustive"):
            yield f"{path}: is new. Mark it #[non_exhaustive], so that it can grow"
        if "." not in path and not new[path].endswith(" variant"):
            continue
        parent = path.rpartition("." if "." in path else "::")[0]
        if not old.get(parent, "").startswith("exhaustive"):
            continue
        owner = parent.rpartition("::")[0] if old[parent].endswith(" variant") else parent
        # Programs cannot name a type without a path, so they can only read it.
        if "::" not in owner:
            continue
        short = owner.rpartition("::")[2] + path.removeprefix(owner)
        if owner in fixed:
            yield f"{path}: is new in a request body or in settings. Put it into a new type"
        elif f"`{short}`" not in changelog:
            yield f'{path}: is new. Name it as `{short}` under "Unreleased" in docs/CHANGELOG.md'


def record(shapes):
    RELEASED.write_text("".join(f"{path}\t{shape}".rstrip() + "\n" for path, shape in sorted(shapes.items())))


def main(action=None, *cargo_options):
    if {"-h", "--help"} & {action, *cargo_options}:
        print(__doc__)
        return 0
    if action not in ("check", "record"):
        print(__doc__, file=sys.stderr)
        return 2
    if doctest.testmod(verbose=False).failed:
        return 1
    old = dict(line.partition("\t")[::2] for line in RELEASED.read_text().splitlines())
    openapi = json.loads((ROOT / "docs/reference/openapi.json").read_bytes())
    with tempfile.TemporaryDirectory() as directory:
        write_json(directory, cargo_options)
        library = Library(Path(directory), {path for path, shape in old.items() if not shape.startswith("= ")})
    new = describe(library, openapi)
    unreleased = (ROOT / "docs/CHANGELOG.md").read_text().partition("\n## Unreleased\n")[2].partition("\n## ")[0]
    if found := list(breaks(old, new, built_by_programs(library, openapi), unreleased)):
        return "\n".join([*found, 'These changes can break programs that use the last release. See "The library" in docs/CONTRIBUTING.md.'])
    print(f"All {len(old)} paths, fields and trait implementations of the last release are kept.")
    if action == "record":
        record(new)
    return 0


if __name__ == "__main__":
    sys.exit(run_rustdoc(sys.argv[1:]) if JSON_DIRECTORY in os.environ else main(*sys.argv[1:]))
