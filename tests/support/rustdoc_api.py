"""Reads rustdoc's JSON of the workspace, and describes the public items of the crate `biplane`.

Rustdoc does not follow re-exports into other crates, and `biplane` consists of those. So tools that read one crate see nothing of it.
"""

import json


class Item:
    def __init__(self, crate, number):
        self.crate, self.raw = crate, crate["index"][str(number)]
        self.key = id(self.raw)
        self.name = self.raw["name"]
        [(self.kind, self.inner)] = self.raw["inner"].items()

    def children(self, numbers):
        return [Item(self.crate, number) for number in numbers if number is not None]

    def layout(self):
        """Returns the form of a struct or a variant, and the numbers of its fields, with None for private ones."""
        if isinstance(self.inner["kind"], str):
            return "unit", []
        [(form, body)] = self.inner["kind"].items()
        return ("tuple", body) if form == "tuple" else ("named", body["fields"] + [None] * body["has_stripped_fields"])

    def parts(self):
        """Returns the public fields or the variants."""
        if self.kind in ("struct", "variant"):
            return self.children(self.layout()[1])
        return self.children(self.inner["variants"]) if self.kind == "enum" else []

    def is_exhaustive(self):
        """Returns whether other programs can list all parts, so that one more would break them."""
        return "non_exhaustive" not in self.raw["attrs"] and (self.kind == "enum" or None not in self.layout()[1])

    def impls(self):
        return self.children(self.inner["impls"]) if self.kind in ("struct", "enum") else []

    def methods(self):
        if self.kind == "trait":
            return self.children(self.inner["items"])
        return [item for impl in self.impls() if not impl.inner["trait"] for item in self.children(impl.inner["items"])]

    def traits(self):
        impls = [impl.inner for impl in self.impls()]
        return [impl["trait"] for impl in impls if impl["trait"] and not impl["blanket_impl"] and not impl["is_negative"]]


class Library:
    def __init__(self, directory, preferred_paths=()):
        """An item with several paths is named by one of `preferred_paths`, so that a better name beside it changes nothing."""
        crates = {file.stem: json.loads(file.read_bytes()) for file in directory.glob("biplane*.json")}
        self.defined = {
            (*entry["path"], entry["kind"]): Item(crate, number)
            for crate in crates.values()
            for number, entry in crate["paths"].items()
            if entry["crate_id"] == 0 and number in crate["index"]
        }
        # Each path below `biplane::` with its item, or with None if another project defines it.
        self.paths = dict(self.exports(Item(crates["biplane"], crates["biplane"]["root"]), ""))
        self.names = {}

        def rank(path):
            return path not in preferred_paths, not path.endswith(f"::{self.paths[path].name}"), path.count("::"), path

        for path in sorted(filter(self.paths.get, self.paths), key=rank):
            self.names.setdefault(self.paths[path].key, path)

    def resolve(self, crate, number):
        """Returns the item of the workspace with this number. An alias that only renames a type yields that type."""
        entry = crate["paths"].get(str(number))
        item = Item(crate, number) if str(number) in crate["index"] else entry and self.defined.get((*entry["path"], entry["kind"]))
        if item and item.kind == "type_alias" and (target := item.inner["type"].get("resolved_path")) and not target["args"]:
            return self.resolve(item.crate, target["id"]) or item
        return item

    def exports(self, module, prefix):
        for child in module.children(module.inner["items"]):
            source = child.inner if child.kind == "use" else child.raw
            item = self.resolve(child.crate, source["id"])
            if source.get("is_glob"):
                yield from self.exports(item, prefix)
            elif item and item.kind == "module":
                yield from self.exports(item, f"{prefix}{source['name']}::")
            elif source["name"]:
                yield prefix + source["name"], item

    def name(self, item):
        return self.names.get(item.key, item.name)

    def mentioned(self, crate, value):
        """Yields the types of the workspace in a part of the JSON."""
        if isinstance(value, dict):
            if "path" in value and "id" in value and (item := self.resolve(crate, value["id"])):
                yield item
            value = list(value.values())
        for inner in value if isinstance(value, list) else []:
            yield from self.mentioned(crate, inner)

    def reachable(self, roots, without=()):
        """Returns `roots`, and all that their signatures and public fields lead to, by key."""
        found, waiting = {}, list(roots)
        while waiting:
            item = waiting.pop()
            if item.key not in found and item.key not in without:
                found[item.key] = item
                waiting += [*item.parts(), *self.mentioned(item.crate, item.inner)]
        return found

    def show(self, crate, value):
        """Returns a type or a signature as text. It leaves out what callers do not depend on, such as the names of parameters."""

        def show(inner):
            return self.show(crate, inner)

        match value:
            case {"path": path, "id": number, "args": arguments}:
                item = self.resolve(crate, number)
                return (self.name(item) if item else crate["paths"].get(str(number), {"path": [path]})["path"][-1]) + show(arguments)
            case {"sig": signature, "header": header}:
                inputs, output = show([kind for _, kind in signature["inputs"]]), show(signature["output"]) or "()"
                bounds = show(value.get("generics"))
                return f"{'async ' * header['is_async']}fn({inputs}) -> {output}" + f" where {bounds}" * bool(bounds)
            case {"borrowed_ref": reference}:
                return "&" + "'static " * (reference["lifetime"] == "'static") + "mut " * reference["is_mutable"] + show(reference["type"])
            case {"angle_bracketed": inner}:
                return f"<{show(inner)}>"
            case {"tuple": inner} | {"parenthesized": inner}:
                return f"({show(inner)})"
            case {"slice": inner} | {"array": inner}:
                return f"[{show(inner)}]"
            case {"impl_trait": inner}:
                return f"impl {show(inner)}"
            case {"dyn_trait": inner}:
                return f"dyn {show(inner)}"
            case dict():
                return " ".join(filter(None, map(show, value.values())))
            case list():
                return ", ".join(filter(None, map(show, value)))
            case str() if value != "none":
                return value
        return ""

    def shape(self, item):
        match item.kind:
            case "struct" | "enum" | "variant":
                form = "" if item.kind == "enum" else item.layout()[0]
                words = "exhaustive" * item.is_exhaustive(), form, item.kind, self.show(item.crate, item.inner.get("generics"))
                return " ".join(filter(None, words))
            case "function" | "struct_field":
                return self.show(item.crate, item.inner)
            case "constant" | "assoc_const" | "static" | "type_alias":
                return f"{item.kind} {self.show(item.crate, item.inner['type'])}"
        return item.kind
