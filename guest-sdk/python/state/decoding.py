"""Restores a declared state from its JSON and its table of types. An *example* is this version's initial value at the same place. It
supplies new fields, locks, and factories that have no name."""

import json
import re
from collections import defaultdict, deque, namedtuple
from collections.abc import Iterable, Iterator
from copy import deepcopy
from enum import Enum
from functools import cache, cached_property
from itertools import accumulate, chain, repeat
from operator import itemgetter, setitem
from typing import Any

from ..fields import in_order_of, member_at, steps_of
from ..log import logger
from . import kinds
from .coercion import NO_DEFAULT, Coercion, enum_member, new_fields
from .encoding import Context, Tables, encode
from .kinds import LEAVES, LISTS, MAPPINGS, Runs, Type, Unbuilt, Unsavable, find
from .markers import EXCLUDE_ADVICE, Marker, own_value
from .packing import unpack
from .sources import MISSING, constant_value, literals

_RECORDS = ("dataclass", "instance")


def _expanded(runs: Runs) -> Iterator[int]:
    return chain.from_iterable(repeat(number, count) if count else repeat(number) for number, count in runs or [(0, 0)])


def _inner_types(row: Type) -> set[int]:
    return {it for it, _ in row.members} | {it - 1 for it, _ in row.keys if it}


def _is_counterpart(example: Any, value: Any) -> bool:
    return type(example) is type(value) or (isinstance(example, dict) and type(value) is dict)


def _without_indices(path: str) -> str:
    return re.sub(r"\[\d+\]", "[*]", path)


def _types_with_markers(table: list[Type]) -> set[int]:
    """The types whose values are markers or hold one. A row comes after those of its members."""
    found: set[int] = set()
    for number, row in enumerate(table):
        if row.kind == "marker" or any(inner in found for inner, _ in row.members):
            found.add(number)
    return found


def _unpacked(cell: Any) -> Any:
    numbers = unpack(cell["packed"]) if isinstance(cell, dict) else None
    return cell if numbers is None else list(zip(numbers[::2], numbers[1::2]))


@cache
def _stand_in(name: str, fields: tuple[str, ...], value: Any = MISSING) -> Any:
    """Creates a named tuple, or an enum with one member, in place of a class that this version lacks."""
    create: Any = namedtuple if value is MISSING else Enum
    kind = create("Saved", fields, rename=True) if value is MISSING else create("Saved", {fields[0]: value})
    kinds.stand_ins[kind] = name
    return kind


class Decoder:
    """Without `builds_classes`, records stay dicts for `on_convert`, unless they are keys or elements of a set."""

    def __init__(self, types: dict[str, Any], context: Context, excluded: list[list[str]], *, builds_classes: bool) -> None:
        self.coercion = Coercion()
        self.losses: dict[str, str] = {}
        """The first loss of each kind."""
        self.anchors: list[Any] = []
        self.unbuilt = 0
        """The number of values whose classes are still open."""
        self.has_taken_objects = False
        """Whether a new field or a function may refer to further parts of the initial state."""
        self.taken: list[Any] = []
        """The values of this version that the loaded state may hold."""
        self._pairs: list[tuple[Any, Any, int | None]] = []
        """Each example, and the object that was loaded at its place. If their members are not paired yet, the type follows."""
        self._table = [Type(*map(_unpacked, row)) for row in types["rows"]]
        self._with_markers = _types_with_markers(self._table)
        self._references = accumulate(unpack(types.get("references", [])))
        self._enums = {kind: {kinds.to_text(form): name for name, form in it.items()} for kind, it in types.get("enums", {}).items()}
        self._context, self._excluded, self._builds_classes = context, excluded, builds_classes
        self._unset: set[str] = set()
        self._reset_fields: list[str] = types.get("reset", [])
        self._is_current = "format" in types
        self._is_simple = cache(self._check_simple)
        self._is_complete = cache(self._check_complete)
        self._member = cache(self._find_member)

    def root_fields(self, form: dict[str, Any], number: int, root: Any) -> Unbuilt:
        row = self._table[number]
        if row.kind == "anchor":
            self.anchors.append(root)
            row = self._table[row.members[0][0]]
        fields = self._fields(Unbuilt(), form, row, type(root), root, "state")
        if not self._builds_classes:
            # `on_convert` may move the members.
            self.counterparts()
        return fields

    def unchanged_tables(self, root: int) -> Tables | None:
        """The saved tables, if they have only containers and records that this version declares alike, and share nothing."""
        is_plain = all(row.kind in ("", *_RECORDS, *LISTS, *MAPPINGS) for row in self._table)
        return Tables(self._table, root, [], {}, "") if is_plain and self._is_current and self._is_simple(root) else None

    def lose(self, path: str, problem: str) -> None:
        self.losses.setdefault(problem, path[:200] + problem)

    def counterparts(self) -> list[tuple[Any, Any]]:
        """Each example, and the object that was loaded at its place. If `on_init` has read records, this takes longer than the load."""
        found: list[tuple[Any, Any]] = []
        for example, value, number in self._pairs:
            found += [(example, value)] if number is None else self._pairs_in(example, value, number)
        # This also keeps the examples alive, so that no other object gets their IDs.
        self._pairs = [(example, value, None) for example, value in found]
        return found

    def _pairs_in(self, example: Any, value: Any, number: int) -> Iterator[tuple[Any, Any]]:
        """The counterparts in a value that was restored without its example."""
        row = self._table[number]
        if row.kind == "anchor":
            yield from self._pairs_in(example, value, next(_expanded(row.members)))
        if example is MISSING or row.kind in ("anchor", "reference") or type(value) in kinds.SCALARS:
            return
        if _is_counterpart(example, value):
            yield example, value
            for step in steps_of(example) if number == 0 else ():
                if type(initial := member_at(example, step)) is type(loaded := member_at(value, step)):
                    yield from self._pairs_in(initial, loaded, 0)
        members: Iterable[tuple[Any, Any]] = ()
        if row.kind in (*_RECORDS, "namedtuple") and type(example) is type(value):
            fields = value._asdict() if row.kind == "namedtuple" else kinds.attributes_of(value)
            members = ((getattr(example, name, MISSING), it) for name, it in fields.items())
        elif row.kind in MAPPINGS and isinstance(example, dict):
            members = ((example.get(key, MISSING), it) for key, it in value.items())
        elif row.kind in ("list", "tuple", "deque") and row.members and isinstance(example, (list, tuple, deque)):
            members = zip(in_order_of(list(value), list(example)), value)
        for (initial, loaded), inner in zip(members, _expanded(row.members)):
            yield from self._pairs_in(initial, loaded, inner)

    def _decode(self, form: Any, number: int, example: Any, path: str, *, is_anchor: bool = False) -> Any:
        row = self._table[number]
        if example is not MISSING and not is_anchor and self._ignores_example(number, path):
            value = self._decode(form, number, MISSING, path)
            self._pairs.append((example, value, number))
            return value
        if row.kind == "reference":
            return self.anchors[next(self._references)]
        if row.kind == "anchor":
            return self._anchor(form, row, example, path)
        value = self._create(form, row, example, path) if number else form
        # The object exists before its members, which may refer to it.
        if is_anchor:
            self.anchors.append(value)
            self.coercion.shared.add(id(value))
        if _is_counterpart(example, value):
            self._pairs.append((example, value, None if number else 0))
        if row.kind in _RECORDS:
            self._fill_record(value, form, row, example, path)
        elif row.kind in MAPPINGS:
            self._fill_mapping(value, form, row, example, path)
        elif row.kind in ("list", "deque", "set"):
            (value.update if row.kind == "set" else value.extend)(self._elements(form, row, example, path))
        return value

    def _ignores_example(self, number: int, path: str) -> bool:
        """Whether a value is the same with any example. A field that only this version excludes gets its value from there."""
        may_exclude = any(len(it) > 1 and (it[0] in ("*", "dict", "object") or path.startswith(f"state.{it[0]}")) for it in self._excluded)
        return self._builds_classes and not may_exclude and self._is_complete(number)

    def _anchor(self, form: Any, row: Type, example: Any, path: str) -> Any:
        """A constant is restored by its name, which keeps a comparison such as `role is LEADER` true."""
        position, number = len(self.anchors), row.members[0][0] if row.members else 0
        if example is MISSING and not row.detail and self._builds_classes and self._is_simple(number):
            self.anchors += self._uniform([form], number, path)
            self.coercion.shared.add(id(self.anchors[-1]))
            return self.anchors[-1]
        value = self._decode(form, number, example, path, is_anchor=True)
        if row.detail and self._table[number].kind != "marker" and (constant := find(row.detail)) is not None:
            own, saved = (json.loads(kinds.to_text(encode(it, self._context).form)) for it in (constant, value))
            if own == saved:
                value = self.anchors[position] = self._take(constant)
        return value

    def _take(self, value: Any) -> Any:
        self.taken.append(value)
        return value

    def _create(self, form: Any, row: Type, example: Any, path: str) -> Any:
        """Returns an immutable value, or an empty container."""
        if row.kind in _RECORDS:
            kind = self._class_of(row, example) if self._builds_classes else None
            self.unbuilt += kind is None
            return kinds.blank_record(kind) if kind else Unbuilt()
        if row.kind in MAPPINGS:
            return defaultdict(self._factory(row, example, path)) if row.kind == "defaultdict" else MAPPINGS[row.kind]()
        if row.kind in ("tuple", "frozenset"):
            return LISTS[row.kind](self._elements(form, row, example, path))
        if row.kind in LISTS:
            return deque((), row.detail) if row.kind == "deque" else LISTS[row.kind]()
        if row.kind == "namedtuple":
            return self._named_tuple(form, row, example, path)
        if row.kind == "enum":
            member = self._member(row.detail, kinds.to_text(form), next(_expanded(row.members)), path)
            self.unbuilt += type(member) in kinds.stand_ins
            return member
        if row.kind in ("marker", "excluded", "method"):
            return self._unsaved(form, row, example, path)
        name = row.detail if row.kind == "value" else f"builtins:{row.kind}"
        if name not in LEAVES:
            raise Unsavable(f"{path} is a {name}, which this SDK does not know; run `host new .` to update the SDK")
        if find(name) is None:
            self.lose(path, f" is a {name}: import that module")
        return LEAVES[name][1](find(name), form) if find(name) else form

    def _unsaved(self, form: Any, row: Type, example: Any, path: str) -> Any:
        self.has_taken_objects = True
        if row.kind == "method":
            owner = self._decode(form, next(_expanded(row.members)), getattr(example, "__self__", MISSING), path)
            if not hasattr(owner, row.detail):
                self.lose(path, f" is the method {row.detail}, which this version cannot restore: {EXCLUDE_ADVICE}")
            return getattr(owner, row.detail, None)
        if row.kind == "marker":
            if (value := own_value(Marker(*row.detail), example)) is not MISSING:
                return self._take(value)
            self.lose(path, f" is {row.detail[0]}, which a swap cannot keep: {EXCLUDE_ADVICE}")
        return None if example is MISSING else self._take(example)

    def _class_of(self, row: Type, example: Any) -> Any:
        """A plain class that was renamed has no annotation that leads to it, so it is found by its example."""
        kind: Any = type(example)
        if kinds.is_record(found := find(row.detail)):
            return found
        return kind if kinds.is_record(kind) and (row.kind == "instance" or kinds.name_of(kind) == row.detail) else None

    def _fill_record(self, record: Any, form: dict[str, Any], row: Type, example: Any, path: str) -> None:
        if isinstance(record, Unbuilt):
            self._fields(record, form, row, self._class_of(row, example), example, path)
            return
        kind: Any = type(record)
        if id(record) in self.coercion.shared and kind.__hash__ not in (None, object.__hash__):
            # A set inside the record may need its hash.
            known, members = dict(kinds.annotations_of(kind)), zip(form.items(), _expanded(row.members))
            for (name, member), number in members:
                if name in known:
                    object.__setattr__(record, name, self._decode(deepcopy(member), number, MISSING, path) if self._is_simple(number) else None)
        kinds.set_attributes(record, self._completed(self._fields(Unbuilt(), form, row, kind, example, path), kind, example, path))

    def _completed(self, fields: Unbuilt, kind: Any, example: Any, path: str) -> dict[str, Any]:
        added, missing = new_fields(kind, fields, example, lambda name: self._is_excluded(kind, name, path))
        self.has_taken_objects |= example is not MISSING and not kinds.SCALARS.issuperset(map(type, added.values()))
        self.taken += added.values()
        for name in missing:
            self.lose(path, f".{name}{NO_DEFAULT}")
        return fields | added

    def _fields(self, fields: Unbuilt, form: dict[str, Any], row: Type, kind: Any, example: Any, path: str) -> Unbuilt:
        """Restores the fields of a record for `kind`. It converts those whose annotations have changed, and drops those that the
        class no longer has, so that the host refuses a rename."""
        fields.name, fields.annotations = row.detail, {name: annotation for name, annotation in row.annotations}
        saved = fields.annotations
        own = dict(kinds.annotations_of(kind)) if kind and self._builds_classes else saved
        for (key, member), number in zip(form.items(), _expanded(row.members)):
            name = key[1:] if self._table[number].kind == "excluded" else key
            if path == "state" and name in self._reset_fields:
                self._skip(member, number, f"{path}.{name}", is_excluded=True)
                continue
            is_changed, is_excluded = saved.get(name) != own.get(name), self._is_excluded(kind, name, path)
            if not is_changed and not is_excluded and self._is_simple(number) and example is MISSING:
                fields[name] = self._decode(member, number, MISSING, f"{path}.{name}") if number else member
                continue
            if is_excluded or (is_changed and name not in own):
                self._skip(member, number, f"{path}.{name}", is_excluded=is_excluded)
                if is_excluded and not (is_changed and name not in own) and not isinstance(getattr(kind, name, None), cached_property):
                    fields[name] = self._reset(kinds.initial_value(kind, name, example), f"{path}.{name}", is_declared=name in own)
                continue
            needs_example = kind and (is_changed or type(example) is kind or not self._is_simple(number))
            inner, unbuilt = kinds.initial_value(kind, name, example) if needs_example else MISSING, self.unbuilt
            fields[name] = self._decode(member, number, inner, f"{path}.{name}")
            if kind and self._builds_classes and (is_changed or self.unbuilt > unbuilt):
                try:
                    fields[name] = self.coercion.field(fields, name, kind, self._take(inner), path)
                except Unsavable as error:
                    self.losses.setdefault(f"{row.detail}.{name}", str(error))
                    # A forced swap must not keep a value of the wrong type.
                    fields[name] = None if inner is MISSING else inner
                    self.has_taken_objects = True
        return fields

    def _is_excluded(self, kind: Any, name: Any, path: str) -> bool:
        for *parents, last in self._excluded if kind else ():
            steps = _without_indices(path).replace("['", ".").replace("']", "").replace("[*]", ".*").split(".")[1:] if last == name else []
            is_at_path = len(steps) == len(parents) and all(wanted in ("*", step) for wanted, step in zip(parents, steps))
            if last == name and (is_at_path or any(parents == [base.__name__] for base in kind.__mro__)):
                return True
        return False

    def _reset(self, initial: Any, path: str, *, is_declared: bool) -> Any:
        """The value of an excluded field."""
        self.has_taken_objects = True
        if initial is MISSING and is_declared and (path := _without_indices(path)) not in self._unset:
            self._unset.add(path)
            logger.warning("%s is now None, because its initial value is not a constant; set it in the start hook", path)
        return None if initial is MISSING else self._take(initial)

    def _skip(self, form: Any, number: int, path: str, *, is_excluded: bool) -> None:
        """Other fields may refer to the objects in a field that is not loaded. The host cannot see the loss of a marker's data."""
        losses = dict(self.losses)
        self._decode(form, number, MISSING, path)
        row = self._table[number]
        if is_excluded or row.kind != "marker" or Marker(*row.detail).role != "data":
            self.losses = losses

    def _named_tuple(self, form: list[Any], row: Type, example: Any, path: str) -> Any:
        kind, names = find(row.detail), tuple(name for name, _ in row.annotations)
        if not self._is_current:
            # Format 1 has only the positions.
            if not kinds.is_named_tuple(kind) or len(form) > len(kind._fields):
                self.unbuilt += 1
                return _stand_in(row.detail, ("_",) * len(form))._make(self._elements(form, row, example, path))
            names, row = kind._fields[: len(form)], row._replace(annotations=kinds.annotations_of(kind)[: len(form)])
        if not kinds.is_named_tuple(kind) or not (self._builds_classes or kind._fields == names):
            self.unbuilt += 1
            return _stand_in(row.detail, names)._make(self._elements(form, row, example, path))
        fields = self._completed(self._fields(Unbuilt(), dict(zip(names, form)), row, kind, example, path), kind, example, path)
        return tuple.__new__(kind, [fields[name] for name in kind._fields])

    def _find_member(self, class_name: str, text: str, number: int, path: str) -> Any:
        kind, name = find(class_name), self._enums.get(class_name, {}).get(text)
        value = self._decode(json.loads(text), number, MISSING, path)
        if not (isinstance(kind, type) and issubclass(kind, Enum)):
            return next(iter(_stand_in(class_name, (name or "?",), value))) if self._builds_classes else value
        member = enum_member(kind, name, value)
        if member is None and self._builds_classes:
            self.lose(path, f" was {kind.__name__}.{name or value}, which this version lacks: keep that member, or increase the version and add on_convert")
            member = enum_member(kind, None, value)
        elif member is not None and name and self._builds_classes:
            self._context.enums.setdefault(kinds.name_of(kind), {})[member.name or name] = json.loads(text)
        return value if member is None else member

    def _elements(self, forms: Any, row: Type, example: Any, path: str) -> Any:
        examples = in_order_of(forms, list(example)) if row.members and isinstance(example, (list, tuple, deque)) and example else None
        builds_classes = self._builds_classes
        self._builds_classes |= row.kind.endswith("set")
        values = self._members(forms, row.members, examples and chain(examples, repeat(MISSING)), f"{path}[*]", is_list=True)
        self._builds_classes = builds_classes
        if self.anchors and row.members and row.kind.endswith("set"):
            for value in values:
                self._context.ranks.setdefault(id(value), len(self._context.ranks))
        return values

    def _factory(self, row: Type, example: Any, path: str) -> Any:
        factory = row.detail and (find(row.detail) or getattr(example, "default_factory", None))
        self.has_taken_objects |= bool(getattr(factory, "__closure__", None))
        if getattr(factory, "__name__", "") == "__next__":
            self.lose(path, " is a defaultdict whose factory is an iterator, which a swap restarts: keep its position in a field")
        # A conversion may move this value to a field that has the factory.
        if row.detail and not factory and self._builds_classes:
            self.lose(path, " is a defaultdict whose factory is unknown; use a top-level function, or make it a field's default")
        return self._take(factory)

    def _fill_mapping(self, mapping: Any, form: Any, row: Type, example: Any, path: str) -> None:
        keys, forms = map(list, (form, form.values()) if isinstance(form, dict) else zip(*form))
        builds_classes, self._builds_classes = self._builds_classes, True
        if len(row.keys) == 1:
            keys = self._members(json.loads(f"[{','.join(keys)}]"), [(row.keys[0][0] - 1, 0)], None, f"{path}.keys()")
        elif row.keys:
            pairs = zip(keys, _expanded(row.keys))
            keys = [self._decode(json.loads(key), number - 1, MISSING, f"{path}.keys()") if number else key for key, number in pairs]
        self._builds_classes = builds_classes
        initial, factory = example if isinstance(example, dict) else {}, getattr(mapping, "default_factory", None)
        if not initial and all(self._is_simple(number) for number, _ in row.members):
            values = self._members(forms, row.members, None, f"{path}[*]")
        else:
            keys = [key[1:] if self._table[number].kind == "excluded" else key for key, number in zip(keys, _expanded(row.members))]
            values = []
            for key, member, number in zip(keys, forms, _expanded(row.members)):
                inner = initial[key] if key in initial else factory() if factory and not self._is_simple(number) else MISSING
                if self._is_excluded(dict, key, path):
                    self._skip(member, number, path, is_excluded=True)
                    literal = max((it for it in literals if key in it and it.keys() <= {*keys}), key=len, default=None)
                    inner = constant_value(literal[key]) if literal and inner is MISSING else inner
                    values.append(self._reset(inner, f"{path}[{key!r}]", is_declared=literal is not None))
                else:
                    values.append(self._decode(member, number, inner, f"{path}[{key!r}]" if key in initial and type(key) is str else f"{path}[*]"))
        deque(map(setitem, repeat(mapping), keys, values), 0)

    def _members(self, forms: Any, runs: Runs, examples: Any, path: str, *, is_list: bool = False) -> Any:
        if not runs:
            return forms
        if len(runs) == 1 and not examples and self._builds_classes and self._is_simple(runs[0][0]):
            return self._uniform(forms, runs[0][0], path)
        # A refusal names the position of a marker. Other elements share one path.
        paths = (f"{path.removesuffix('[*]')}[{index}]" if is_list and it in self._with_markers else path for index, it in enumerate(_expanded(runs)))
        return list(map(self._decode, forms, _expanded(runs), examples or repeat(MISSING), paths))

    def _check_simple(self, number: int) -> bool:
        """Whether values of this type need no example, and can be restored in any order."""
        row = self._table[number]
        return row.kind not in ("anchor", "reference") and self._is_unchanged(row) and all(map(self._is_simple, _inner_types(row)))

    def _check_complete(self, number: int) -> bool:
        """Whether values of this type need no example, even to name the place of a loss. They may be shared."""
        row = self._table[number]
        if row.kind == "enum":
            members = getattr(find(row.detail), "__members__", {})
            if not members or not all(name in members for name in self._enums.get(row.detail, {}).values()) or not self._is_current:
                return False
        is_constant = row.kind == "anchor" and row.detail
        return not is_constant and self._is_unchanged(row) and all(map(self._is_complete, _inner_types(row)))

    def _is_unchanged(self, row: Type) -> bool:
        """Whether such a value was saved, and this version has its class with the same fields."""
        if row.kind in ("marker", "excluded", "method") or (isinstance(row.detail, str) and not find(row.detail)):
            return False
        if row.kind not in (*_RECORDS, "namedtuple"):
            return True
        kind = find(row.detail)
        is_same_family = kinds.is_named_tuple(kind) if row.kind == "namedtuple" else kinds.is_record(kind)
        if not is_same_family or kinds.annotations_of(kind) != tuple(map(tuple, row.annotations)):
            return False
        return not any(path[-1] == name for path in self._excluded for name, _ in row.annotations)

    def _uniform(self, forms: Any, number: int, path: str) -> Any:
        """Restores values of one simple type a column at a time, so that the loops run in C."""
        row = self._table[number]
        if number == 0:
            return forms
        if row.kind in ("tuple", "set", "frozenset") and not row.members:
            return list(map(LISTS[row.kind], forms))
        kind = find(row.detail) if row.kind in ("dataclass", "instance", "namedtuple") else None
        if not kind or (row.kind in _RECORDS and (kind.__new__ is not object.__new__ or len(set(map(tuple, forms))) > 1)):
            return [self._decode(form, number, MISSING, path) for form in forms]
        for key, inner in zip(range(len(forms[0])) if row.kind == "namedtuple" else list(forms[0]), _expanded(row.members)):
            if inner:
                column = self._uniform(list(map(itemgetter(key), forms)), inner, f"{path}.{key}")
                deque(map(setitem, forms, repeat(key), column), 0)
        if row.kind == "namedtuple":
            return list(map(tuple.__new__, repeat(kind), forms))
        records = list(map(object.__new__, repeat(kind, len(forms))))
        # The built-in function is several times faster, but a frozen class refuses it.
        assign = setattr if kind.__setattr__ is object.__setattr__ else object.__setattr__
        for name in forms[0]:
            deque(map(assign, records, repeat(name), map(itemgetter(name), forms)), 0)
        return records
