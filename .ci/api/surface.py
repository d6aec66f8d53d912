"""Describes a public API as facts about each item. A later version is compatible if all of these facts still hold.

A fact is one line of text. Those that close a list, such as `all variants: A, B`, turn an addition into a break.
"""

from collections import defaultdict
from collections.abc import Iterator

from crates import Item, Json, Workspace, is_macro_support, tagged
from signatures import Printer

# The facts of each item, by a heading such as `struct host::TestSpec`.
Api = dict[str, set[str]]

# Callers cannot rely on these: stable Rust can name only `Drop`, and cannot call it.
IGNORED_TRAITS = ("Drop", "Freeze", "UnsafeUnpin", "StructuralPartialEq", "TrivialClone")
# It exists only in the documentation.
GUIDE = "guest_sdk::guide"
PATH = "path "
REQUIRED = "required items:"


class Surface:
    """The API of the `roots` crates. Items keep the names that they have in `released`, wherever they are defined now."""

    def __init__(self, workspace: Workspace, roots: list[str], released: Api) -> None:
        self.workspace = workspace
        self.api: Api = defaultdict(set)
        self.paths: dict[Item, set[str]] = defaultdict(set)
        for root in roots:
            for path, item in workspace.walk(root, workspace.crates[root].root):
                if item.kind != "module":
                    self.paths[item].add(path)
                elif not f"{path}::".startswith(f"{GUIDE}::"):
                    self.api[f"module {path}"] = set()
        self.names = self.choose_names(roots, released)
        self.impls = find_impls(workspace)
        # Describing an item can reveal types that have no public path, and `name_of` appends them.
        self.pending = list(self.names)
        for item in self.pending:
            self.api[f"{item.kind} {self.names[item]}"].update(self.facts(item))
        for item in self.pending:
            self.api[f"{item.kind} {self.names[item]}"].update(self.trait_impls(item))

    def choose_names(self, roots: list[str], released: Api) -> dict[Item, str]:
        existing = {f"{item.kind} {path}" for item, paths in self.paths.items() for path in paths}
        # An item that lost its main path is recognized by another, so that its users are not reported too.
        renamed = {
            f"{heading.split()[0]} {fact.removeprefix(PATH)}": heading.split()[1]
            for heading, facts in released.items()
            for fact in facts
            if fact.startswith(PATH) and heading not in existing
        }
        names = {}
        for item, paths in self.paths.items():
            ranked = sorted(paths, key=lambda path: (roots.index(path.split("::")[0]), path.count("::"), path))
            known = [path for path in ranked if f"{item.kind} {path}" in released]
            known += [renamed[key] for path in ranked if (key := f"{item.kind} {path}") in renamed]
            known += [name for name in [unexported(item)] if f"{item.kind} {name}" in released and not known]
            names[item] = (known or ranked)[0]
        return names

    def name_of(self, item: Item) -> str:
        if item not in self.names:
            self.names[item] = unexported(item)
            self.pending.append(item)
        return self.names[item]

    def printer(self, item: Item) -> Printer:
        return Printer(self.workspace, item.crate, self.name_of)

    def facts(self, item: Item) -> Iterator[str]:
        yield from (PATH + path for path in self.paths.get(item, ()))
        details, printer = item.details, self.printer(item)
        if item.kind in ("struct", "union", "enum", "trait", "type_alias"):
            generics = details["generics"]
            printer = printer.declare(generics["params"])
            yield f"generics: {printer.parameters(generics['params']) + printer.where(generics) or 'none'}"
            if item.kind != "trait":
                printer = printer.with_self(self.names[item] + printer.parameters(generics["params"]))
        match item.kind:
            case "struct":
                yield from fields(item, printer, "")
            case "union":
                yield from (
                    f"field {field.name}: {printer.type(field.details)}"
                    for field in item.children(details["fields"])
                    if field.is_public
                )
            case "enum":
                yield from variants(item, printer)
            case "trait":
                yield from trait(item, printer)
            case "function":
                yield from member(item, printer, name="")
            case "constant" | "type_alias":
                yield f"type: {printer.type(details['type'])}"
            case "static":
                yield f"type: {'mut ' if details['is_mutable'] else ''}{printer.type(details['type'])}"
            case "use":
                yield f"target: {printer.path({'id': details['id'], 'path': details['source'], 'args': None})}"
        for block in self.impls.get(item, ()):
            if not block.details["trait"]:
                yield from self.inherent_items(block)

    def impl_printer(self, block: Item) -> Printer:
        printer = self.printer(block).declare(block.details["generics"]["params"])
        return printer.with_self(printer.type(block.details["for"]))

    def inherent_items(self, block: Item) -> Iterator[str]:
        printer = self.impl_printer(block)
        own_type = printer.variable("Self")
        context = f" in impl {own_type}{printer.where(block.details['generics'])}" if "<" in own_type else ""
        for child in block.children(block.details["items"]):
            if child.is_public and not is_macro_support(child):
                yield from (fact + context for fact in member(child, printer, child.name))

    def trait_impls(self, item: Item) -> Iterator[str]:
        for block in self.impls.get(item, ()):
            details = block.details
            if not details["trait"] or any(other not in self.names for other in mentioned(self.workspace, block)):
                continue
            printer = self.impl_printer(block)
            name, own_type = printer.path(details["trait"]), printer.variable("Self")
            if name in IGNORED_TRAITS:
                continue
            header = f"impl {name}{'' if own_type == self.names[item] else f' for {own_type}'}"
            yield header + printer.where(details["generics"])
            for child in block.children(details["items"]):
                if child.kind == "assoc_type":
                    inner = printer.declare(child.details["generics"]["params"])
                    yield f"{header}: type {child.name} = {inner.type(child.details['type'])}"


def mentioned(workspace: Workspace, block: Item) -> list[Item]:
    """Lists the workspace's items in the header of an `impl`, beginning with the implementing type."""
    items: list[Item] = []

    def collect(item: Item) -> str:
        items.append(item)
        return ""

    printer = Printer(workspace, block.crate, collect)
    printer.type(block.details["for"])
    if block.details["trait"]:
        printer.path(block.details["trait"])
    return items


def find_impls(workspace: Workspace) -> dict[Item, list[Item]]:
    """Assigns each `impl` to one item. It can be in another crate than its type."""
    impls = defaultdict(list)
    for crate in workspace.crates.values():
        for block in crate.items():
            if block.kind == "impl" and not block.details["is_negative"]:
                for owner in mentioned(workspace, block)[:1]:
                    impls[owner].append(block)
    return impls


def unexported(item: Item) -> str:
    """Names a type that has no public path. Callers can still use the fields and methods of its values."""
    return f"(unexported)::{item.name}"


def fields(owner: Item, printer: Printer, prefix: str) -> Iterator[str]:
    """Describes the fields of a struct or a variant."""
    shape, details = tagged(owner.details["kind"])
    members = owner.children(details if shape == "tuple" else details["fields"] if details else [])
    public = [field for field in members if field.is_public or owner.kind == "variant"]
    yield from (f"field {prefix}{field.name}: {printer.type(field.details)}" for field in public)
    if owner.is_exhaustive and len(public) == len(members):
        names = ", ".join(sorted(field.name for field in members))
        literal = f"({names})" if shape == "tuple" else f"{{{names}}}" if details else "unit"
        yield f"all fields{f' of {owner.name}' if prefix else ''}: {literal}"


def variants(enum: Item, printer: Printer) -> Iterator[str]:
    members = enum.children(enum.details["variants"])
    for variant in members:
        yield f"variant {variant.name}"
        yield from fields(variant, printer, f"{variant.name}.")
    if not enum.is_exhaustive:
        return
    names = [variant.name + discriminant(variant.details) for variant in members]
    # `as` casts of an enum without fields depend on the order.
    is_castable = all(variant.details["kind"] == "plain" for variant in members)
    yield f"all variants: {', '.join(names if is_castable else sorted(names))}".rstrip()


def discriminant(variant: Json) -> str:
    return f" = {variant['discriminant']['value']}" if variant["discriminant"] else ""


def trait(item: Item, printer: Printer) -> Iterator[str]:
    details = item.details
    yield f"supertraits: {printer.bounds(details['bounds']) or 'none'}"
    yield f"safety: {'unsafe' if details['is_unsafe'] else 'safe'}"
    if details["is_dyn_compatible"]:
        yield "dyn compatible"
    required = []
    for child in item.children(details["items"]):
        yield from member(child, printer, child.name)
        default = {"function": "has_body", "assoc_const": "value", "assoc_type": "type"}[child.kind]
        if not child.details[default]:
            required.append(child.name)
    yield " ".join([REQUIRED, *sorted(required)])


def member(item: Item, printer: Printer, name: str) -> Iterator[str]:
    """Describes a function, an associated constant or an associated type."""
    details = item.details
    if item.kind == "function":
        yield printer.function(name, details)
        if details["header"]["is_const"]:
            yield f"const fn {name}".rstrip()
    elif item.kind == "assoc_const":
        yield f"const {name}: {printer.type(details['type'])}"
    else:
        generics = details["generics"]
        inner = printer.declare(generics["params"])
        bounds = inner.bounds(details["bounds"]) or "Sized"
        yield f"type {name}{inner.parameters(generics['params'])}: {bounds}{inner.where(generics)}"


def holds(fact: str, current: set[str]) -> bool:
    if fact.startswith(REQUIRED):
        # Giving a required item a default is compatible.
        return any(set(other.split()) <= set(fact.split()) for other in current if other.startswith(REQUIRED))
    return fact in current
