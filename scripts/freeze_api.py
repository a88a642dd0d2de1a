#!/usr/bin/env python3
"""Writes a program that compiles only while the public Rust API of a commit is intact.

    freeze_api.py COMMIT JSON_FOLDER FROZEN_FOLDER    writes FROZEN_FOLDER/COMMIT
    freeze_api.py --check JSON_FOLDER FROZEN_FOLDER   refuses additions outside the supported API

The program is a list of blocks. Each folder of tests/released/src/frozen/ has the blocks of one release
that no other folder has. To add a release, run this with Rust 1.95 at its commit, and name the new
folder in tests/released/src/lib.rs:

    make freeze

The items that need DataFusion go into scan.rs. The program leaves out:

- the modules `internal`, and the packages meridian-* except for what `sql` exports;
- hidden items. Only those of 03f5a21d are API, and its program has them;
- items behind the feature `plants`, which the workspace does not enable;
- traits that stable Rust cannot name (UNSTABLE_TRAITS);
- blanket implementations of other crates, which follow from the implementations that it checks.

A comment stands for any other item that it cannot express.
"""

import json
import re
import sys
from collections import defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

Json = dict[str, Any]
# The kind of an item, and the path of its definition. It is the same in the files of all crates.
Key = tuple[str, str]

FORMAT_VERSION = 57
NEEDS_DATAFUSION = re.compile(r"\b(datafusion|sql::(query::)?scan)\b")
# The crates at the top of the repository that programs may use.
LIBRARIES = {
    manifest.parent.name for manifest in Path(__file__).resolve().parents[1].glob("*/Cargo.toml")
} - {"cli", "tests"}
# Only these modules, and the types that they export, may grow.
SUPPORTED = ("client::api::", "client::blocking::")
# Public signatures use this alias, which programs cannot name.
INTERNAL_RESULT = "tables::error::Result"
UNSTABLE_TRAITS = {"Freeze", "StructuralPartialEq", "TrivialClone", "UnsafeUnpin"}
# These hand out a value of their argument's type.
LENDING_TRAITS = {"AsMut", "AsRef", "Borrow", "BorrowMut"}
CHECKED_NAME = re.compile(r"(?:fn shape.*?\(value: &|impl<Own> )([\w:]+)")
CALLED_NAME = re.compile(r"\{ (<.+>::\w+|[\w:]+\w)(?:::<.*>)?\((?:a\d+(?:, )?)*\) \}")
HIDDEN = {"other": "#[doc(hidden)]"}
# A type can gain these through a change of its private fields.
AUTO_TRAITS = re.compile(r"std::marker::(Send|Sync|Unpin)|std::panic::(Ref)?UnwindSafe")

# rustdoc does not say whether a future or an `impl Trait` is `Send`. The program demands it of all
# functions except these, for which the compiler refuses it at the frozen commit.
NOT_SEND = {
    "sql::check::fill",
    "sql::check::first_difference",
    "sql::check::run",
    "<sql::check::functions::Calls>::answers",
    "<sql::check::functions::Calls>::judge",
    "<sql::check::orders::Sorted>::judge",
    "<sql::check::relations::Case>::judge",
    "<sql::check::routes::Routes>::run",
}
# The results of these are `Send` only if their generic arguments are also `Sync`.
NEEDS_SYNC = {
    "<client::Cluster>::connect",
    "<txn::client::Client>::define_placement",
    "<txn::minutes::Minutes<T>>::iter",
}
# The futures of this type are `Send` only if those of its service are.
GRPC_CLIENT = "<rpc::wire::meridian_client::MeridianClient<T>>"

# rustdoc names an external item by its definition, which is often in a private module. Such an
# item is exported by the module on the right. The longest matching prefix applies.
EXPORTED_BY = {
    "alloc::collections": "std::collections",
    "alloc::vec": "std::vec",
    "arrow_array::array": "datafusion::arrow::array",
    "arrow_array::record_batch": "datafusion::arrow::record_batch",
    "arrow_schema": "datafusion::arrow::datatypes",
    "bytes": "bytes",
    "chrono": "chrono",
    "core::future": "std::future",
    "core::iter": "std::iter",
    "core::net": "std::net",
    "core::ops": "std::ops",
    "core::panic": "std::panic",
    "core::str": "std::str",
    "datafusion_common::scalar": "datafusion::common",
    "datafusion_common::stats": "datafusion::common::stats",
    "datafusion_expr": "datafusion::logical_expr",
    "datafusion_physical_plan": "datafusion::physical_plan",
    "datafusion_session": "datafusion::catalog",
    "futures_channel::oneshot": "futures::channel::oneshot",
    "futures_core::future": "futures::future",
    "futures_core::stream": "futures::stream",
    "http": "tonic::codegen::http",
    "http_body": "tonic::codegen",
    "parking_lot": "parking_lot",
    "prost": "prost",
    "rand::rng": "rand",
    "rand::rngs": "rand::rngs",
    "serde_core::de": "serde::de",
    "serde_core::ser": "serde::ser",
    "sqlparser::ast": "sqlparser::ast",
    "std::io": "std::io",
    "std::sync::lazy_lock": "std::sync",
    "tokio::io": "tokio::io",
    "tokio::net": "tokio::net",
    "tonic::client": "tonic::client",
    "tonic::codec": "tonic::codec",
    "tonic::request": "tonic",
    "tonic::response": "tonic",
    "tonic::status": "tonic",
    "tonic::transport::error": "tonic::transport",
    "tonic::transport::server": "tonic::transport::server",
    "tower_service": "tonic::codegen",
    "async_trait": "tonic",
}

# rustdoc does not describe the input of a macro, so each has a use that is written out here.
MACRO_USES = {
    "include_migrations": """\
async fn migrate(db: &client::api::Db) { use client::api::*; let _ = db.migrate_embedded(PATH!("../../client/examples/migrations")).await; }""",
    "params": """\
fn without() -> client::Params { PATH! {} }
fn with() -> client::Params { PATH! { "id" => 5_i64, String::from("name") => "text", } }""",
    "FromRow": """\
#[derive(PATH)] struct Child<T> { id: T }
#[derive(PATH)] #[row(crate = "::client")]
struct Parent {
    #[row(rename = "key")] id: i64,
    #[row(default)] name: String,
    #[row(rows)] children: Vec<Child<i64>>,
}
trait Has: client::FromRow {} impl Has for Parent {}""",
    "ToRow": """\
#[derive(PATH)] #[row(crate = "::client")] struct Item { #[row(rename = "key")] id: i64 }
trait Has: client::ToRow {} impl Has for Item {}""",
    "SqlValue": """\
#[derive(PATH)] struct Id(i64);
#[derive(PATH)] enum State { Open, Closed }
trait Has: client::FromValue + client::ToValue {} impl Has for Id {} impl Has for State {}""",
}

# `Vec<T>` is a value of `client` if `T` has a private trait, which rustdoc omits. These have it.
ELEMENTS = [
    "bool",
    "i8",
    "i16",
    "i32",
    "i64",
    "u16",
    "u32",
    "f32",
    "f64",
    "String",
    "Vec<u8>",
    "Option<i64>",
    "client::Value",
    "chrono::NaiveDate",
    "chrono::DateTime<chrono::Utc>",
    "uuid::Uuid",
    "serde_json::Value",
]
VECTORS = {
    "client::FromValue": [*ELEMENTS, "u64", "usize", "bigdecimal::BigDecimal"],
    "client::ToValue": [*ELEMENTS, "&'static str", "&'static [u8]"]
    + [f"({', '.join(['i64'] * length)})" for length in range(2, 9)],
}


class Unnameable(Exception):
    """An item has no path that a program can write."""


def kind_of(tagged: Json) -> tuple[str, Any]:
    """Splits one of rustdoc's enum values into its variant and its content."""
    return next(iter(tagged.items()))


def angled(parts: Iterable[str]) -> str:
    text = ", ".join(parts)
    return f"<{text}>" if text else ""


def block(lines: Iterable[str]) -> str:
    """Gives the lines a scope of their own, so that their names need not be unique."""
    lines = [line for text in lines for line in text.split("\n")]
    if len(lines) == 1:
        return f"const _: () = {{ {lines[0]} }};"
    return "const _: () = {\n" + "".join(f"    {line}\n" for line in lines) + "};"


class Crate:
    """The JSON of one crate."""

    def __init__(self, file: Path) -> None:
        self.name = file.stem
        self.json: Json = json.loads(file.read_text())
        self.offers_api = self.name in LIBRARIES
        if self.json["format_version"] != FORMAT_VERSION:
            sys.exit(f"{file}: expected format {FORMAT_VERSION}; use the rustdoc of Rust 1.95")
        self.strip_hidden()

    def strip_hidden(self) -> None:
        """Removes the hidden items. The contents of a hidden module stay, because exports lead there."""
        index = self.json["index"]
        hidden = {item["id"] for item in index.values() if HIDDEN in item["attrs"]}

        def strip(parent: Json, name: str, mark: str) -> None:
            parent[mark] = parent.get(mark, False) or not hidden.isdisjoint(parent[name])
            parent[name] = [number for number in parent[name] if number not in hidden]

        for item in index.values():
            kind, value = kind_of(item["inner"])
            if kind in ("module", "impl", "trait"):
                strip(value, "items", "has_stripped_items")
            elif kind == "enum":
                strip(value, "variants", "has_stripped_variants")
            elif kind in ("struct", "variant") and isinstance(value["kind"], dict):
                form, fields = kind_of(value["kind"])
                if form == "tuple":
                    fields[:] = [None if number in hidden else number for number in fields]
                else:
                    strip(fields, "fields", "has_stripped_fields")
        self.hidden = hidden

    def item(self, number: int) -> Json:
        item: Json = self.json["index"][str(number)]
        return item

    def key(self, number: int) -> Key | None:
        summary = self.json["paths"].get(str(number))
        if summary:
            return (summary["kind"], "::".join(summary["path"]))
        # rustdoc lists the path of a derive macro only in the crates that import it.
        item = self.json["index"].get(str(number))
        if item and "proc_macro" in item["inner"]:
            return ("proc_derive", f"{self.name}::{item['name']}")
        # Nor does it list that of a private module whose items are exported with `*`.
        if item and "module" in item["inner"]:
            return ("module", f"{self.name}::{number}")
        return None

    def own_items(self) -> list[Json]:
        items = [item for item in self.json["index"].values() if item["crate_id"] == 0]
        items = [item for item in items if item["id"] not in self.hidden or "module" in item["inner"]]
        return sorted(items, key=lambda item: int(item["id"]))


class Api:
    """The public paths of all crates, and the items that they lead to."""

    def __init__(self, crates: list[Crate], frozen: set[str]) -> None:
        # The paths under which earlier releases check the shapes of types and traits.
        self.names = {name for text in frozen for name in CHECKED_NAME.findall(text)}
        self.crates = {crate.name: crate for crate in crates}
        self.items: dict[Key, tuple[Crate, Json]] = {}
        self.paths: dict[Key, list[str]] = defaultdict(list)
        for crate in crates:
            for item in crate.own_items():
                if key := crate.key(item["id"]):
                    self.items[key] = (crate, item)
        for crate in crates:
            if crate.offers_api:
                self.add_module(crate, crate.item(crate.json["root"]), crate.name)

    def add_module(self, crate: Crate, module: Json, path: str) -> None:
        for item in map(crate.item, module["inner"]["module"]["items"]):
            export = item["inner"].get("use")
            key = crate.key(export["id"] if export else item["id"])
            if not key:
                sys.exit(f"freeze_api: {path} exports {(export or item)['name']}, which cannot be frozen")
            is_glob = export and export["is_glob"]
            if key[0] in ("variant", "union", "extern_crate") or (is_glob and not self.is_module(key)):
                sys.exit(f"freeze_api: {path} exports the {key[0]} {key[1]} in a way that cannot be frozen")
            if is_glob:
                self.add_module(*self.items[key], path)
                continue
            inner = f"{path}::{export['name'] if export else item['name']}"
            is_hidden = key not in self.items and key[1].split("::")[0] in self.crates
            if is_hidden or (key[0] == "module" and inner.endswith("::internal")):
                continue
            self.paths[key].append(inner)
            if self.is_module(key):
                self.add_module(*self.items[key], inner)

    def is_module(self, key: Key) -> bool:
        """Whether this is a module of the workspace."""
        return key[0] == "module" and key in self.items

    def name(self, key: Key) -> str:
        """The shortest path of an item, preferably in the crate that defines it.

        An item keeps the name that an earlier release gave it, so a move or an export changes no block.
        """
        *modules, name = key[1].split("::")
        if paths := self.paths.get(key):
            older = [path for path in paths if path in self.names] or paths
            return min(older, key=lambda p: (p.split("::")[0] != modules[0], p.count("::"), p))
        if modules[0] in self.crates:
            raise Unnameable(key[1])
        for length in range(len(modules), 0, -1):
            if module := EXPORTED_BY.get("::".join(modules[:length])):
                return f"{module}::{name}"
        root = "std" if modules[0] in ("alloc", "core") else modules[0]
        return "::".join([root, *modules[1:], name])

    def is_supported(self, key: Key | None) -> bool:
        """Whether one of the supported modules exports an item of this workspace."""
        paths = self.paths.get(key, []) if key in self.items and key else []
        return any(path.startswith(SUPPORTED) for path in paths)


@dataclass(frozen=True)
class Block:
    """One top-level item of the program."""

    text: str
    # The path or the type that it checks.
    subject: str
    is_supported: bool


@dataclass(frozen=True)
class Generics:
    """Generic parameters as Rust text."""

    lifetimes: list[str] = field(default_factory=list)
    types: list[str] = field(default_factory=list)
    predicates: list[str] = field(default_factory=list)

    def __add__(self, other: "Generics") -> "Generics":
        return Generics(
            self.lifetimes + other.lifetimes,
            self.types + other.types,
            self.predicates + other.predicates,
        )

    def declared(self) -> str:
        return angled(self.lifetimes + self.types)

    def type_names(self) -> list[str]:
        return [text.removeprefix("const ").split(":")[0] for text in self.types]

    def passed(self) -> str:
        return angled([text.split(":")[0] for text in self.lifetimes] + self.type_names())

    def where(self) -> str:
        return f" where {', '.join(self.predicates)}" if self.predicates else ""


@dataclass(frozen=True)
class Printer:
    """Turns rustdoc's types into Rust text."""

    api: Api
    crate: Crate
    # The text for `Self`.
    this: str = "Self"
    # The text for an elided lifetime.
    elided: str = "'_"
    # Further bounds for each `impl Trait`.
    impl_bounds: tuple[str, ...] = ()
    # The traits in the current `where` clause, by id. rustdoc gives `T::Name` only the id.
    known_traits: dict[int, Json] = field(default_factory=dict)

    def lifetime(self, name: str | None) -> str:
        return self.elided if name in (None, "'_") else str(name)

    def path(self, path: Json, constraints: Iterable[str] = ()) -> str:
        key = self.crate.key(path["id"])
        if not key:
            raise Unnameable(path["path"])
        if key[1] == INTERNAL_RESULT:
            given = [self.argument(each) for each in kind_of(path["args"])[1]["args"]]
            return "std::result::Result" + angled([*given, "tables::Error"][:2])
        return self.api.name(key) + self.arguments(path["args"], constraints)

    def arguments(self, arguments: Json | None, constraints: Iterable[str] = ()) -> str:
        if not arguments:
            return angled(constraints)
        kind, value = kind_of(arguments)
        if kind == "parenthesized":
            return self.call(value["inputs"], value["output"])
        parts = [self.argument(argument) for argument in value["args"]]
        for constraint in value["constraints"]:
            kind, bound = kind_of(constraint["binding"])
            text = (
                f" = {self.type(bound['type'])}"
                if kind == "equality"
                else f": {self.bounds(bound)}"
            )
            parts.append(constraint["name"] + text)
        return angled([*parts, *constraints])

    def argument(self, argument: Json) -> str:
        kind, value = kind_of(argument)
        if kind == "lifetime":
            return self.lifetime(value)
        return self.type(value) if kind == "type" else str(value["expr"])

    def call(self, inputs: list[Json], output: Json | None) -> str:
        """The `(A) -> B` of a closure or function pointer, which has its own elided lifetimes."""
        inner = replace(self, elided="'_")
        result = f" -> {inner.type(output)}" if output else ""
        return f"({', '.join(map(inner.type, inputs))}){result}"

    def binder(self, parameters: list[Json]) -> str:
        return f"for{angled(p['name'] for p in parameters)} " if parameters else ""

    def bound(self, bound: Json) -> str:
        kind, value = kind_of(bound)
        if kind == "outlives":
            return self.lifetime(value)
        if kind == "use":
            captured = [kind_of(argument)[1] for argument in value]
            return f"use<{', '.join(map(self.lifetime, captured))}>"
        maybe = "?" if value["modifier"] == "maybe" else ""
        return self.binder(value["generic_params"]) + maybe + self.path(value["trait"])

    def bounds(self, bounds: list[Json]) -> str:
        return " + ".join(map(self.bound, bounds))

    def pointee(self, pointee: Json) -> str:
        text = self.type(pointee)
        return f"({text})" if kind_of(pointee)[0] in ("dyn_trait", "impl_trait") else text

    def type(self, tagged: Json) -> str:
        kind, value = kind_of(tagged)
        match kind:
            case "resolved_path":
                return self.path(value)
            case "generic":
                return self.this if value == "Self" else str(value)
            case "primitive":
                return "!" if value == "never" else str(value)
            case "tuple":
                return f"({', '.join(map(self.type, value))}{',' * (len(value) == 1)})"
            case "slice":
                return f"[{self.type(value)}]"
            case "array":
                return f"[{self.type(value['type'])}; {value['len']}]"
            case "borrowed_ref":
                lifetime = f"{self.lifetime(value['lifetime'])} ".removeprefix("'_ ")
                return f"&{lifetime}{'mut ' * value['is_mutable']}{self.pointee(value['type'])}"
            case "impl_trait":
                return "impl " + " + ".join([*self.impl_bounds, self.bounds(value)])
            case "dyn_trait":
                parts = [
                    self.binder(t["generic_params"]) + self.path(t["trait"])
                    for t in value["traits"]
                ]
                lifetime_bound = [self.lifetime(value["lifetime"])] if value["lifetime"] else []
                return "dyn " + " + ".join(parts + lifetime_bound)
            case "function_pointer":
                inputs = [parameter for _, parameter in value["sig"]["inputs"]]
                return f"{self.binder(value['generic_params'])}fn{self.call(inputs, value['sig']['output'])}"
            case "qualified_path":
                owner = self.type(value["self_type"])
                of = value["trait"]
                if of := of if of["path"] else self.known_traits.get(of["id"]):
                    owner = f"<{owner} as {self.path(of)}>"
                return f"{owner}::{value['name']}{self.arguments(value['args'])}"
        raise ValueError(f"unknown kind of type: {tagged}")

    def generics(self, generics: Json) -> Generics:
        result = Generics()
        for parameter in generics["params"]:
            name = parameter["name"]
            kind, value = kind_of(parameter["kind"])
            if kind == "lifetime":
                result.lifetimes.append(
                    f"{name}: {' + '.join(value['outlives'])}".removesuffix(": ")
                )
            elif kind == "const":
                result.types.append(f"const {name}: {self.type(value['type'])}")
            elif not value["is_synthetic"]:
                result.types.append(f"{name}: {self.bounds(value['bounds'])}".removesuffix(": "))
        inner = replace(self, known_traits={})
        for kind, value in map(kind_of, generics["where_predicates"]):
            if kind == "lifetime_predicate":
                result.predicates.append(f"{value['lifetime']}: {' + '.join(value['outlives'])}")
            else:
                subject = self.binder(value["generic_params"]) + inner.type(value["type"])
                result.predicates.append(f"{subject}: {self.bounds(value['bounds'])}")
                traits = [b["trait_bound"]["trait"] for b in value["bounds"] if "trait_bound" in b]
                inner.known_traits.update({of["id"]: of for of in traits})
        return result


def calls(printer: Printer, outer: Generics, path: str, function: Json) -> Iterator[str]:
    """Functions with the signature of `function` that call it: one as it is, and one as `Send`."""
    own = printer.generics(function["generics"])
    generics = outer + own
    inputs = function["sig"]["inputs"]
    output = function["sig"]["output"]
    result_printer = printer
    # A free function has no `self`, so the lifetime that the result takes from it needs a name.
    if inputs and inputs[0][0] == "self" and (receiver := inputs[0][1].get("borrowed_ref")):
        lifetime = receiver["lifetime"] or "'this"
        generics += Generics(lifetimes=[] if receiver["lifetime"] else [lifetime])
        inputs = [("self", {"borrowed_ref": receiver | {"lifetime": lifetime}}), *inputs[1:]]
        result_printer = replace(printer, elided=lifetime)
    # Only an `async fn` may elide a lifetime inside an `impl Trait` parameter.
    inner = replace(printer, elided="'item")
    opaque = [t for _, t in inputs if "impl_trait" in t and "'item" in inner.type(t)]
    generics += Generics(lifetimes=["'item"] * bool(opaque))
    turbofish = f"::{angled(own.type_names())}" if own.types else ""
    body = f"{path}{turbofish}({', '.join(f'a{n}' for n in range(len(inputs)))})"

    def caller(name: str, bounds: tuple[str, ...]) -> str:
        types = [
            replace(inner if t in opaque else printer, impl_bounds=bounds).type(t)
            for _, t in inputs
        ]
        parameters = ", ".join(f"a{n}: {text}" for n, text in enumerate(types))
        result = replace(result_printer, impl_bounds=bounds[:1]).type(output) if output else "()"
        if function["header"]["is_async"]:
            result = "impl " + " + ".join([*bounds[:1], f"std::future::Future<Output = {result}>"])
        added = [f"{t}: {' + '.join(bounds)}" for t in generics.type_names() if bounds]
        if bounds and path.startswith(GRPC_CLIENT):
            added.append("T::Future: Send")
        where = (generics + Generics(predicates=added)).where()
        const = "const " * function["header"]["is_const"]
        return (
            f"{const}fn {name}{generics.declared()}({parameters}) -> {result}{where} {{ {body} }}"
        )

    yield caller("call", ())
    is_opaque = function["header"]["is_async"] or "impl_trait" in json.dumps(output)
    if is_opaque and path not in NOT_SEND:
        yield caller("send", ("Send", "Sync") if path in NEEDS_SYNC else ("Send",))


def pattern(printer: Printer, path: str, item: Json) -> tuple[str, bool]:
    """A match arm with the type of each public field, and whether the arm names all fields."""
    shape = kind_of(item["inner"])[1]["kind"]
    kind, value = ("unit", []) if isinstance(shape, str) else kind_of(shape)
    numbers = value["fields"] if isinstance(value, dict) else value
    is_stripped = value["has_stripped_fields"] if isinstance(value, dict) else None in value
    is_closed = not is_stripped and "non_exhaustive" not in item["attrs"]
    fields = [printer.crate.item(number) for number in numbers if number is not None]
    if is_closed and kind == "unit":
        text = path
    elif is_closed and kind == "tuple":
        text = f"{path}({', '.join(f'f{n}' for n in range(len(fields)))})"
    else:
        parts = [f"{of['name']}: f{n}" for n, of in enumerate(fields)] + [".."] * (not is_closed)
        text = f"{path} {{ {', '.join(parts)} }}"
    # A reference would also accept a field that only dereferences to the type. A pointer does not.
    types = [printer.type(of["inner"]["struct_field"]) for of in fields]
    checks = "".join(f" let _: *const {of} = f{n};" for n, of in enumerate(types))
    return f"{text} => {{{checks} }}", is_closed


def shape(printer: Printer, path: str, item: Json) -> Iterator[str]:
    """A `match` on a struct or enum. Tidy reads the comment that marks a closed type."""
    kind, value = kind_of(item["inner"])
    if kind == "struct":
        arm, is_closed = pattern(printer, path, item)
        arms = [arm]
    else:
        variants = [printer.crate.item(number) for number in value["variants"]]
        is_closed = "non_exhaustive" not in item["attrs"] and not value["has_stripped_variants"]
        arms = [pattern(printer, f"{path}::{of['name']}", of)[0] for of in variants]
        arms += ["_ => {}"] * (not is_closed)
    generics = printer.generics(value["generics"])
    if is_closed:
        yield f"// closed {kind} {item['name']}"
    yield f"fn shape{generics.declared()}(value: &{path}{generics.passed()}){generics.where()} {{ match {'*' * (not arms)}value {{"
    yield from (f"    {arm}" for arm in arms)
    yield "} }"
    if kind == "enum" and is_closed:
        yield from discriminants(path, variants)


def discriminants(path: str, variants: list[Json]) -> Iterator[str]:
    """The results of `as` for an enum without fields."""
    if any(variant["inner"]["variant"]["kind"] != "plain" for variant in variants):
        return
    number = -1
    for variant in variants:
        given = variant["inner"]["variant"]["discriminant"]
        number = int(given["value"]) if given else number + 1
        yield f"const _: () = assert!({path}::{variant['name']} as i128 == {number});"


def same_type(printer: Printer, path: str, item: Json, expected: str | None) -> Iterator[str]:
    """Shows that `path` is the type `expected`, or for None, the type that its alias stands for."""
    value = kind_of(item["inner"])[1]
    generics = printer.generics(value["generics"])
    other = expected + generics.passed() if expected else printer.type(value["type"])
    yield (
        f"fn same{generics.declared()}(value: *mut {path}{generics.passed()})"
        f" -> *mut ({other}){generics.where()} {{ value }}"
    )
    defaults = [p["kind"].get("type", {}).get("default") for p in value["generics"]["params"]]
    if given := [printer.type(default) for default in defaults if default]:
        short = replace(generics, types=generics.types[: -len(given)])
        arguments = angled(short.lifetimes + short.type_names() + given)
        yield (
            f"fn defaults{short.declared()}(value: *mut {path}{short.passed()})"
            f" -> *mut {path}{arguments} {{ value }}"
        )


def definition(printer: Printer, member: Json) -> str:
    """One member in an implementation of a trait."""
    kind, value = kind_of(member["inner"])
    if kind == "assoc_const":
        return f"const {member['name']}: {printer.type(value['type'])} = panic!();"
    if kind == "assoc_type":
        return f"type {member['name']} = Own;"
    generics = printer.generics(value["generics"])
    inputs = [
        f"{'self' if name == 'self' else '_'}: {printer.type(t)}"
        for name, t in value["sig"]["inputs"]
    ]
    result = printer.type(value["sig"]["output"]) if value["sig"]["output"] else "()"
    return (
        f"{'async ' * value['header']['is_async']}fn {member['name']}{generics.declared()}"
        f"({', '.join(inputs)}) -> {result}{generics.where()} {{ loop {{}} }}"
    )


def is_for_all(printer: Printer, value: Json, supertraits: str) -> bool:
    """Whether every type with the supertraits has the trait, so that programs cannot implement it."""
    for number in value["implementations"]:
        implementation = printer.crate.json["index"].get(str(number), {}).get("inner", {}).get("impl")
        if implementation and (name := implementation["for"].get("generic")):
            try:
                generics = printer.generics(implementation["generics"])
            except Unnameable:
                continue
            if f"{name}: {supertraits}" in generics.types + generics.predicates:
                return True
    return False


def trait(printer: Printer, path: str, value: Json) -> Iterator[str]:
    """Implementations with the required members and with all members, and uses of the trait."""
    if value["generics"]["params"]:
        sys.exit(f"freeze_api: {path} is a generic trait, which this script cannot freeze")
    members = [printer.crate.item(number) for number in value["items"]]
    required = [
        m for m in members if not any(map(kind_of(m["inner"])[1].get, ("has_body", "value")))
    ]
    try:
        supertraits = printer.bounds(value["bounds"])
    except Unnameable:  # the trait is sealed, so programs can only call it
        yield from uses_of_members(printer, path, value, members)
        return
    if is_for_all(printer, value, supertraits):
        yield from uses_of_members(printer, path, value, members)
        return
    associated = {
        m["name"]: m["inner"]["assoc_type"] for m in members if "assoc_type" in m["inner"]
    }
    own = [f", Own: {printer.bounds(of['bounds'])}" for of in associated.values() if of["bounds"]]
    for name, chosen in (("Required", required), ("All", members)):
        yield f"struct {name}<Own>(Own);"
        yield f"impl<Own> {path} for {name}<Own> where Self: {supertraits}{''.join(own)} {{"
        yield from (f"    {definition(printer, member)}" for member in chosen)
        yield "}"
    yield f"trait Has: {supertraits} {{}} impl<This: ?Sized + {path}> Has for This {{}}"
    if value["is_dyn_compatible"]:
        yield f"fn object(_: &dyn {path}{angled(name + ' = ()' for name in associated)}) {{}}"
    yield from uses_of_members(printer, path, value, members)


def uses_of_members(printer: Printer, path: str, value: Json, members: list[Json]) -> Iterator[str]:
    """A use of each function and constant of a trait."""
    for member in (m for m in members if "assoc_type" not in m["inner"]):
        inputs = member["inner"].get("function", {}).get("sig", {}).get("inputs", [])
        is_unsized = value["is_dyn_compatible"] and ["self", {"generic": "Self"}] not in inputs
        this = Generics(types=[f"This: {'?Sized + ' * is_unsized}{path}"])
        yield block(
            use_of(
                replace(printer, this="This"), this, f"<This as {path}>::{member['name']}", member
            )
        )


def use_of(printer: Printer, outer: Generics, path: str, item: Json) -> Iterator[str]:
    """A typed use of a function, constant, static or macro."""
    kind, value = kind_of(item["inner"])
    if kind == "function":
        yield from calls(printer, outer, path, value)
    elif kind in ("macro", "proc_macro"):
        if item["name"] not in MACRO_USES:
            sys.exit(f"freeze_api: the macro {path} is new; hide it, or in the supported API add it to MACRO_USES")
        yield MACRO_USES[item["name"]].replace("PATH", path)
    else:
        check = f"let _: *const {printer.type(value['type'])} = &{path};"
        yield f"const fn read{outer.declared()}(){outer.where()} {{ {check} }}"


def checks_of_path(api: Api, key: Key, path: str) -> Iterator[str]:
    """The checks of one public path. The shape of a type is checked at only one of its paths."""
    if key not in api.items or key[0] == "module":
        return
    crate, item = api.items[key]
    printer = Printer(api, crate)
    kind, value = kind_of(item["inner"])
    is_first = path == api.name(key)
    if kind in ("struct", "enum"):
        if is_first:
            yield from shape(printer, path, item)
        yield from same_type(printer, path, item, api.name(key))
    elif kind == "type_alias":
        yield from same_type(printer, path, item, None)
    elif kind == "trait" and is_first:
        yield from trait(printer, path, value)
    elif kind == "trait":
        yield f"trait Has: {path} {{}} impl<This: {api.name(key)}> Has for This {{}}"
    else:
        yield from use_of(printer, Generics(), path, item)


def implemented(printer: Printer, value: Json) -> str:
    """The trait of an implementation as a bound, with its associated types."""
    members = [printer.crate.item(number) for number in value["items"]]
    types = [
        (m["name"], m["inner"]["assoc_type"]["type"]) for m in members if "assoc_type" in m["inner"]
    ]
    return printer.path(value["trait"], [f"{name} = {printer.type(of)}" for name, of in types])


def unnameable_member(printer: Printer, value: Json) -> str:
    """A comment, if an implementation leads programs to an internal type, as `Deref` can."""
    name = value["trait"]["path"].split("::")[-1]
    if name not in LENDING_TRAITS:
        name = printer.path(value["trait"], [])
    try:
        implemented(printer, value)
    except Unnameable as error:
        return f"// {name} for {printer.this} is left out, because it names {str(error).split('::')[-1]}."
    return ""


def bounds_of_type(printer: Printer, tagged: Json) -> Generics:
    """The bounds in the definition of a type, which rustdoc omits from its auto traits."""
    item = printer.crate.item(tagged["resolved_path"]["id"])
    own = printer.generics(kind_of(item["inner"])[1]["generics"])
    return Generics(predicates=[text for text in own.types if ":" in text] + own.predicates)


def nameable(path: str, checks: Iterator[str]) -> Iterator[str]:
    """The checks of an item as one block, unless they name something that is no API."""
    try:
        if lines := list(checks):
            yield block(lines)
    except Unnameable as error:
        yield f"// {path} is left out, because it names {str(error).split('::')[-1]}."


def checks_of_impls(api: Api, crate: Crate) -> Iterator[Block]:
    """A use of each inherent member, and a bound for each implemented trait."""
    traits: dict[tuple[str, str, str, str], list[str]] = defaultdict(list)
    supported = set()
    for item in crate.own_items():
        value = item["inner"].get("impl")
        if not value or value["blanket_impl"] or value["is_negative"]:
            continue
        if value["trait"] and value["trait"]["path"].split("::")[-1] in UNSTABLE_TRAITS:
            continue
        owner = value["for"].get("borrowed_ref", {}).get("type", value["for"]).get("resolved_path")
        try:
            printer = Printer(api, crate, elided="'any")
            this = printer.type(value["for"])
            if owner and api.is_supported(crate.key(owner["id"])):
                supported.add(this)
            printer = replace(printer, this=this)
            if leak := value["trait"] and unnameable_member(printer, value):
                yield Block(leak, this, this in supported)
                continue
            bound = implemented(printer, value) if value["trait"] else ""
            if this == "std::vec::Vec<T>" and bound in VECTORS:
                for element in VECTORS[bound]:
                    traits[f"Vec<{element}>", "", "", ""].append(bound)
                continue
            generics = printer.generics(value["generics"])
            generics += Generics(lifetimes=["'any"] * ("'any" in this + bound))
            if value["is_synthetic"]:
                generics += bounds_of_type(printer, value["for"])
            if bound:
                traits[this, generics.declared(), generics.passed(), generics.where()].append(bound)
                continue
            for member in map(crate.item, value["items"]):
                path = f"<{this}>::{member['name']}"
                uses = use_of(replace(printer, elided="'_"), generics, path, member)
                yield from (Block(text, path, this in supported) for text in nameable(path, uses))
        except Unnameable:  # programs cannot name the type or the trait
            continue
    # A trait can only be implemented for a type that has its supertraits.
    for (this, declared, passed, where), bounds in sorted(traits.items()):
        has = f"trait Has{declared}: {' + '.join(sorted(bounds))}{where} {{}}"
        text = block([f"{has} impl{declared} Has{passed} for {this}{where} {{}}"])
        yield Block(text, this, this in supported)


def program(api: Api, crate: Crate) -> Iterator[Block]:
    paths = [(path, key) for key, paths in api.paths.items() for path in paths]
    for path, key in sorted(paths):
        if path.split("::")[0] != crate.name:
            continue
        yield Block(f"use {path} as _;", path, path.startswith(SUPPORTED))
        for text in nameable(path, checks_of_path(api, key, path)):
            yield Block(text, path, path.startswith(SUPPORTED) or api.is_supported(key))
    for source in api.crates.values():
        if source is crate or (crate.name == "sql" and not source.offers_api):
            yield from checks_of_impls(api, source)


def frozen_blocks(folders: Iterable[Path]) -> set[str]:
    """The blocks in the folders of releases."""
    files = [file for folder in folders for file in folder.glob("*.rs") if file.name != "mod.rs"]
    one_block = re.compile(r"^const _: \(\) = \{\n.*?^\};|^(?!// @generated)[^\n]+", re.MULTILINE | re.DOTALL)
    return {text for file in files for text in one_block.findall(file.read_text())}


def write_release(folder: Path, modules: dict[str, list[str]]) -> None:
    header = (
        f"// @generated by scripts/freeze_api.py from commit {folder.name}. Never edit this file.\n\n"
    )
    folder.mkdir(parents=True, exist_ok=True)
    listed = "".join(f"mod {name};\n" for name in modules if name != "scan")
    listed += '#[cfg(feature = "datafusion")]\nmod scan;\n' * ("scan" in modules)
    (folder / "mod.rs").write_text(header + listed)
    for name, texts in modules.items():
        (folder / f"{name}.rs").write_text(header + "\n".join(texts) + "\n")


def freeze(api: Api, known: set[str], folder: Path) -> None:
    """Writes the blocks that no other release has."""
    modules: dict[str, list[str]] = defaultdict(list)
    for crate in (crate for crate in api.crates.values() if crate.offers_api):
        for text in (each.text for each in program(api, crate) if each.text not in known):
            modules["scan" if NEEDS_DATAFUSION.search(text) else crate.name].append(text)
    write_release(folder, modules)


def promises(text: str) -> set[str]:
    """The parts of a block that can be new by themselves: each trait of a type, or else each line."""
    traits = re.fullmatch(r"const .*? trait Has(?:<.*?>)?: (.*?)(?: where .*?)? \{\} impl.* for (.*) \{\} \};", text)
    if not traits:
        return {line.strip() for line in text.split("\n")} - {"const _: () = {", "};"}
    bounds = [bound for bound in traits[1].split(" + ") if not AUTO_TRAITS.fullmatch(bound)]
    return {f"impl {bound} for {traits[2].split(' where ')[0]}" for bound in bounds}


def objection(api: Api, keys: dict[str, Key], block: Block, promise: str, is_new: bool) -> str:
    """Why a promise that no release has made is refused, or nothing. `is_new` describes its subject."""
    named = [keys[path] for path in re.findall(r"\w+(?:::\w+)+", promise) if path in keys]
    # A trait also counts through its arguments, as `From<Error>` for a type of another project does.
    bound = promise.split(" for ")[0] if promise.startswith("impl ") else ""
    is_of_supported_trait = any(api.is_supported(keys.get(path)) for path in re.findall(r"[\w:]+", bound))
    if not block.is_supported and not is_of_supported_trait:
        return "it is outside client::api and client::blocking; hide it, or make it private"
    if promise.startswith("// closed ") and is_new:
        return "it cannot grow; give it private fields, or #[non_exhaustive]"
    if promise.startswith(f"{block.subject} {{") and "f0" in promise:
        return "it has a new public field; make the field private"
    if promise.startswith("// ") and not promise.startswith("// closed "):
        return "it names a type that programs cannot name"
    for key in named:
        if key[0] in ("struct", "enum", "trait", "type_alias") and not api.is_supported(key):
            return f"it names {api.name(key)}, which client::api and client::blocking do not export"
    return ""


def check(api: Api, blocks: set[str]) -> list[str]:
    """Finds the additions that the rules of docs/reference/stability.md refuse."""
    known = {promise for text in blocks for promise in promises(text)}
    keys = {path: key for key, paths in api.paths.items() for path in paths if key in api.items}
    # The compiler checks the signatures of these.
    functions = {name for text in blocks for name in CALLED_NAME.findall(text)}
    findings: dict[str, str] = {}
    for crate in (crate for crate in api.crates.values() if crate.offers_api):
        for each in program(api, crate):
            if each.text in blocks or each.subject in functions:
                continue
            is_new = f"use {each.subject} as _;" not in blocks
            added = {p for p in promises(each.text) if p not in known or p.startswith("// closed ")}
            for promise in sorted(added if is_new else added - known):
                if reason := objection(api, keys, each, promise, is_new):
                    subject = promise if promise.startswith("impl ") else each.subject
                    findings.setdefault(subject, reason)
    return [f"{subject} is new or has grown, and {why}" for subject, why in findings.items()]


def main() -> None:
    if len(sys.argv) != 4:
        sys.exit("usage: freeze_api.py COMMIT|--check JSON_FOLDER FROZEN_FOLDER")
    commit, source, frozen = sys.argv[1], Path(sys.argv[2]), Path(sys.argv[3])
    blocks = frozen_blocks(folder for folder in frozen.glob("*") if folder.name != commit)
    api = Api([Crate(file) for file in sorted(source.glob("*.json"))], blocks)
    if commit != "--check":
        return freeze(api, blocks, frozen / commit)
    released = {file.stem for file in frozen.glob("*/*.rs")} & LIBRARIES
    if missing := sorted(released - api.crates.keys()) if released else ["any release"]:
        sys.exit(f"freeze_api: found no description of {', '.join(missing)}")
    if findings := check(api, blocks):
        sys.exit("\n".join(f"freeze_api: {finding}" for finding in findings))


if __name__ == "__main__":
    main()
