#!/usr/bin/env python3
"""Writes a program that compiles only while the public Rust API of a commit is intact.

Each folder of tests/released/src/frozen/ has the program of one release. To add one, run this with Rust 1.95
in a checkout of that commit:

    cat > rustdoc-json <<'END'
    #!/bin/sh
    export RUSTC_BOOTSTRAP=1
    exec rustdoc "$@" -Zunstable-options --output-format json
    END
    chmod +x rustdoc-json && . scripts/env.sh
    RUSTDOC=$PWD/rustdoc-json cargo doc --profile quick --no-deps --workspace --lib

Then run this in the current checkout:

    scripts/freeze_api.py COMMIT CHECKOUT/target/doc tests/released/src/frozen/COMMIT

The items that need DataFusion go into scan.rs. The program leaves out:

- the modules `internal`, and the packages meridian-* except for what `sql` exports;
- hidden items. Those of 03f5a21d are API, so its program was made with `--document-hidden-items`;
- items behind the feature `plants`, which the workspace does not enable;
- traits that stable Rust cannot name (UNSTABLE_TRAITS);
- blanket implementations of other crates, which follow from the implementations that it checks.

The script prints anything else that it cannot express.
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
# Public signatures use this alias, which programs cannot name.
INTERNAL_RESULT = "tables::error::Result"
UNSTABLE_TRAITS = {"Freeze", "StructuralPartialEq", "TrivialClone", "UnsafeUnpin"}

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
        return None

    def own_items(self) -> list[Json]:
        items = [item for item in self.json["index"].values() if item["crate_id"] == 0]
        return sorted(items, key=lambda item: int(item["id"]))


class Api:
    """The public paths of all crates, and the items that they lead to."""

    def __init__(self, crates: list[Crate]) -> None:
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
            assert key, f"{path} exports an item without a path: {item}"
            if export and export["is_glob"]:
                self.add_module(*self.items[key], path)
                continue
            inner = f"{path}::{export['name'] if export else item['name']}"
            is_hidden = key not in self.items and key[1].split("::")[0] in self.crates
            if is_hidden or inner.endswith("::internal"):
                continue
            self.paths[key].append(inner)
            if key[0] == "module":
                self.add_module(*self.items[key], inner)

    def name(self, key: Key) -> str:
        """The shortest path of an item, preferably in the crate that defines it."""
        *modules, name = key[1].split("::")
        if paths := self.paths.get(key):
            return min(paths, key=lambda p: (p.split("::")[0] != modules[0], p.count("::"), p))
        if modules[0] in self.crates:
            raise Unnameable(key[1])
        for length in range(len(modules), 0, -1):
            if module := EXPORTED_BY.get("::".join(modules[:length])):
                return f"{module}::{name}"
        root = "std" if modules[0] in ("alloc", "core") else modules[0]
        return "::".join([root, *modules[1:], name])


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


def trait(printer: Printer, path: str, value: Json) -> Iterator[str]:
    """Implementations with the required members and with all members, and uses of the trait."""
    assert not value["generics"]["params"], f"{path} is generic"
    members = [printer.crate.item(number) for number in value["items"]]
    required = [
        m for m in members if not any(map(kind_of(m["inner"])[1].get, ("has_body", "value")))
    ]
    try:
        supertraits = printer.bounds(value["bounds"])
    except Unnameable:  # the trait is sealed, so programs can only call it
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
        print(f"{path}: left out, because it names {error}")


def checks_of_impls(api: Api, crate: Crate) -> Iterator[str]:
    """A use of each inherent member, and a bound for each implemented trait."""
    traits: dict[tuple[str, str, str, str], list[str]] = defaultdict(list)
    for item in crate.own_items():
        value = item["inner"].get("impl")
        if not value or value["blanket_impl"] or value["is_negative"]:
            continue
        if value["trait"] and value["trait"]["path"].split("::")[-1] in UNSTABLE_TRAITS:
            continue
        try:
            printer = Printer(api, crate, elided="'any")
            this = printer.type(value["for"])
            printer = replace(printer, this=this)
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
                yield from nameable(path, use_of(replace(printer, elided="'_"), generics, path, member))
        except Unnameable as error:
            if crate.offers_api:
                print(f"{crate.name}: left out an implementation that names {error}")
    # A trait can only be implemented for a type that has its supertraits.
    for (this, declared, passed, where), bounds in sorted(traits.items()):
        has = f"trait Has{declared}: {' + '.join(sorted(bounds))}{where} {{}}"
        yield block([f"{has} impl{declared} Has{passed} for {this}{where} {{}}"])


def program(api: Api, crate: Crate) -> Iterator[str]:
    paths = [(path, key) for key, paths in api.paths.items() for path in paths]
    for path, key in sorted(paths):
        if path.split("::")[0] != crate.name:
            continue
        yield f"use {path} as _;"
        yield from nameable(path, checks_of_path(api, key, path))
    for source in api.crates.values():
        if source is crate or (crate.name == "sql" and not source.offers_api):
            yield from checks_of_impls(api, source)


def main() -> None:
    if len(sys.argv) != 4:
        sys.exit("usage: freeze_api.py COMMIT JSON_FOLDER OUTPUT_FOLDER")
    commit, source, target = sys.argv[1:]
    files = sorted(Path(source).glob("*.json"))
    crates = [Crate(file) for file in files if file.stem != "tests"]
    api = Api(crates)
    header = (
        f"// @generated by scripts/freeze_api.py from commit {commit}. Never edit this file.\n\n"
    )
    folder = Path(target)
    folder.mkdir(parents=True, exist_ok=True)
    modules: dict[str, list[str]] = defaultdict(list)
    for crate in (crate for crate in crates if crate.offers_api):
        for item in program(api, crate):
            modules["scan" if NEEDS_DATAFUSION.search(item) else crate.name].append(item)
    listed = "".join(f"mod {name};\n" for name in modules if name != "scan")
    (folder / "mod.rs").write_text(f'{header}{listed}#[cfg(feature = "datafusion")]\nmod scan;\n')
    for name, items in modules.items():
        (folder / f"{name}.rs").write_text(header + "\n".join(items) + "\n")


if __name__ == "__main__":
    main()
