"""The state that `node.state` declares. A swap refills the declared containers, so a variable that refers to one stays valid."""

import dataclasses
import json
import sys
from collections import Counter, deque
from collections.abc import Iterable, Iterator
from typing import Any

from . import fidelity
from .defaults import compare_fields
from .fields import fields_of, path_of, places_of, value_at
from .log import logger
from .migration import Migration, Refused
from .state import graph, kinds, literals, sources, trailer
from .state.coercion import Coercion
from .state.decoding import Decoder
from .state.encoding import Context, Tables, encode, has_json
from .state.markers import marker_for

_MAX_LOSSES = 10
_LARGE_STATE_BYTES = 100_000

_Path = tuple[str, ...]


def _containers(owner: Any, path: _Path, seen: set[int]) -> Iterator[tuple[_Path, Any]]:
    """The containers and records in the fields of a record, innermost first."""
    seen.add(id(owner))
    for name, value in kinds.attributes_of(owner).items():
        kind: Any = type(value)
        is_record = kinds.is_record(kind) and not kinds.is_frozen(kind)
        if is_record and id(value) not in seen:
            yield from _containers(value, (*path, name), seen)
        if is_record or isinstance(value, (list, set, dict, deque, bytearray)):
            yield (*path, name), value


def _is_constant(name: str, value: Any) -> bool:
    """Whether a reference to this top-level value is saved with its name, so that it keeps its identity."""
    kind: Any = type(value)
    return name.isupper() if kinds.is_record(kind) else marker_for(value).role == "code"


def _at(value: Any, path: _Path) -> Any:
    for name in path:
        value = getattr(value, name, None)
    return value


class DeclaredState(Migration):
    """Takes the place of `on_save` and `on_load`."""

    def __init__(self, root: Any, version: int, convert: Any, exclude: Iterable[str] = ()) -> None:
        if not dataclasses.is_dataclass(type(root)):
            raise TypeError(f"node.state needs a dataclass, as in `node.state(State())`, not {root!r}")
        for name, value in vars(type(root)).items():
            if isinstance(value, (list, set, dict, deque)) and not name.startswith("_") and name not in root.__dataclass_fields__:
                example = f"{name}: {type(value).__name__} = field(default_factory={type(value).__name__})"
                raise TypeError(f"{type(root).__name__}.{name} has no annotation, so it is not part of the state; write `{example}`")
        super().__init__(version, save=lambda: root, convert=convert)
        self.root = root
        self.latest_warnings: list[str] = []
        """The warnings of the latest save."""
        self.has_loaded_plain_json = False
        self._excluded = [path.removesuffix(".*").split(".") for path in ([exclude] if isinstance(exclude, str) else exclude)]
        self._declared = dict(_containers(root, (), set()))
        self._declared_fields = fields_of(root)
        self._enums: dict[str, dict[str, Any]] = {}
        self._ranks: dict[int, int] = {}
        self._follows_format_1 = False
        self._loaded: tuple[bytes, Tables] | None = None
        """A large state as it was loaded, until the next save. If the host's check gets the same JSON, the tables still hold."""

    def _context(self) -> Context:
        context = Context(enums=self._enums, ranks=self._ranks)
        for module_name, module in sources.modules.items():
            for name, value in vars(module).items():
                if value is not self.root and _is_constant(name, value):
                    context.names.setdefault(id(value), f"{module_name}:{name}")
        for *parents, name in self._excluded:
            holders: list[Any] = [id(it) for _, it in places_of(self.root, [None if step == "*" else step for step in parents])]
            for key in holders or [".".join(parents)]:
                context.excluded.setdefault(key, set()).add(name)
        return context

    def picture(self) -> str:
        """The state for reports."""
        return kinds.to_text(encode(self.root, Context(is_for_report=True)).form)

    def warnings(self) -> list[str]:
        """Describes the values that a swap cannot keep."""
        return list(encode(self.root, self._context()).warnings.values())

    def saved(self, *, with_init_fields: bool) -> bytes:
        loaded, self._loaded = self._loaded, None
        if loaded and has_json(self.root, loaded[0]):
            text, tables = loaded
        else:
            encoder = encode(self.root, self._context())
            self.latest_warnings = list(encoder.warnings.values())
            text, tables = kinds.to_text(encoder.form).encode(), encoder.tables()
        details = {
            "fields": self.fields,
            "initFields": self.init_fields if with_init_fields else None,
            "literals": list(map(literals.outline_of, sources.literals)),
            "former": literals.former,
            "reset": [],
        }
        return text + trailer.write(tables, self._replaced(), details, follows_format_1=self._follows_format_1).encode()

    def _replaced(self) -> list[_Path]:
        """The fields that no longer hold their declared containers."""
        return [path for path, value in self._declared.items() if _at(self.root, path) is not value]

    def containers(self) -> set[int]:
        """The IDs of the declared containers that are still at their places. A swap refills those."""
        return {id(value) for path, value in self._declared.items() if _at(self.root, path) is value}

    def prepare(self) -> Any:
        return self.record_fields()

    def take_over(self, saved: bytes, version: int, initial: Any, *, with_defaults: bool) -> None:
        try:
            losses = self._take_over(saved, version)
        except kinds.Unsavable as error:
            raise Refused(str(error)) from None
        self.loss = "; ".join(losses[:_MAX_LOSSES])

    def _take_over(self, saved: bytes, version: int) -> list[str]:
        types, context, is_converted = trailer.read(saved), self._context(), version != self.version
        notes, old_fields, old_init_fields = fidelity.attached_to(saved)
        old_fields, old_init_fields = types.get("fields", old_fields), types.get("initFields", old_init_fields)
        # A field that is reset counts as new.
        reset = types.get("reset", [])
        inherited = [it for it in old_fields if it[0] not in reset], old_init_fields and [it for it in old_init_fields if it[0] not in reset]
        defaults, renames = compare_fields(inherited, (self.fields, self.init_fields), self.root, self._declared_fields if "format" in types else [])
        self._follows_format_1, self.has_loaded_plain_json = "format" not in types, not types["rows"]
        reusable = self._reusable(types, context, is_converted=is_converted)
        holders = [value_at(self.root, field[:-1]) for field, _ in defaults.values]

        decoder = Decoder(types, context, self._excluded, builds_classes=not is_converted)
        fields, omitted = self._fields(json.loads(saved), types, decoder, version)
        for name in self._hidden_resets(omitted, saved, context):
            decoder.lose(f"state.{name}", " is reset, because on_convert leaves it out: pass the other fields on with `**saved`")
        # The saved order decides which reference to a shared object comes first.
        attributes = getattr(self.root, "__dict__", {})
        added = {name: value for name, value in attributes.items() if name not in fields}
        # The initial state must still be whole.
        counterparts = self._counterparts(decoder, context, [*added.values(), *(it for _, it in defaults.values)], is_converted=is_converted)
        for outline in types.get("former", []):
            literals.keep_former(outline)
        outlines = [*types.get("literals", []), *types.get("former", [])]
        initial = {id(loaded): it for it, loaded in decoder.counterparts() if isinstance(it, dict)} if literals.edits_of(outlines) else {}
        attributes.clear()
        kinds.set_attributes(self.root, fields | added)
        for default, holder in zip([*defaults.values], holders):
            *parent, name = default[0]
            loaded = value_at(self.root, parent)
            # The decoder has completed the instances of classes.
            kind: Any = type(loaded)
            if (parent and kinds.is_record(kind) and name in dict(kinds.annotations_of(kind))) or not literals.fits(loaded, holder, name):
                defaults.values = [it for it in defaults.values if it is not default]
                if isinstance(loaded, dict):
                    logger.warning("%s%s", path_of(parent), literals.lack_of(name))
        defaults.fill(self.root)
        literals.apply_edits(self.root, outlines, initial, decoder, is_converted=is_converted)
        self._enums.update(decoder.coercion.enums)
        self._link(decoder, reusable, context, counterparts, is_converted=is_converted)

        for name, path in encode(self.root, self._context()).unbuilt.items() if decoder.unbuilt else ():
            decoder.lose(path, f" was an instance of {name}, which this version lacks: annotate its field with the new class, or increase the version and add on_convert")
        if len(saved) >= _LARGE_STATE_BYTES and types["rows"] and not is_converted and (tables := decoder.unchanged_tables(types["root"])):
            self._loaded = saved.rstrip(), tables
        losses = list(decoder.losses.values())
        if not is_converted and renames.is_needed() and (rename := renames.first_rename(self.root)):
            losses.append(rename)
        # An annotation such as `dict` does not say what `on_load` used to rebuild.
        if lost := [fidelity.describe_loss(note) for note in notes if not is_converted and fidelity.is_lost(fields, note)]:
            losses.append(f"{'; '.join(lost)}. With node.state, annotate the field with its full type instead")
        return losses

    def _reusable(self, types: dict[str, Any], context: Context, *, is_converted: bool) -> dict[_Path, Any]:
        """The declared containers that both versions still hold. Only format 2 says whether two fields still share one."""
        replaced, uses = [*map(tuple, types["replaced"]), *self._replaced()], Counter(map(id, self._declared.values()))
        knows_sharing = "format" in types and not is_converted
        candidates = {path: it for path, it in self._declared.items() if path not in replaced and (knows_sharing or uses[id(it)] == 1)}
        return {path: it for path, it in candidates.items() if id(it) not in context.names and it is not self.root}

    def _link(self, decoder: Decoder, reusable: dict[_Path, Any], context: Context, counterparts: dict[int, Any], *, is_converted: bool) -> None:
        """Moves the loaded contents into the declared containers, and makes every reference lead to the object that is in the state."""
        # `emptied` keeps the replaced objects alive, so that no other gets their IDs.
        replacements, refilled, emptied = decoder.coercion.replacements, set(), []
        if replacements:
            deque(graph.walk(self.root, replacements), 0)
        for path, container in reusable.items():
            value = _at(self.root, path)
            # Two fields that shared their declared container get copies if this version declares one for each.
            is_placed = id(value) in refilled or replacements.get(id(value)) is container
            fits = type(value) is type(container) or (type(value) is dict and type(container) in kinds.MAPPINGS.values())
            if value is container or is_placed or not fits or id(value) in context.names:
                continue
            if id(container) not in refilled:
                graph.refill(container, value)
            elif encode(value, context).form != encode(container, context).form:
                decoder.lose(f"state.{'.'.join(path)}", " now shares its container with another field, whose contents differ: increase the version, and add on_convert")
                continue
            refilled.add(id(container))
            emptied.append(value)
            replacements[id(value)] = container
            object.__setattr__(_at(self.root, path[:-1]), path[-1], container)
        # Walking a large state takes longer than loading it.
        needs_walk = any(id(it) in decoder.coercion.shared or (is_converted and not isinstance(it, Iterable)) for it in emptied)
        if needs_walk or counterparts:
            deque(graph.walk(self.root, replacements | counterparts), 0)

    def _counterparts(self, decoder: Decoder, context: Context, added: list[Any], *, is_converted: bool) -> dict[int, Any]:
        """For each mutable object of the initial state, the loaded one at its place. `node.peers` stays what it is. The result is
        empty if the loaded state cannot refer to such an object. `added` holds the values of the new fields."""
        if kinds.SCALARS.issuperset(map(type, added)) and not decoder.has_taken_objects:
            return {}
        node = sys.modules[f"{__package__}.node"].node
        independent = {*map(id, self._declared.values()), *context.names, *map(id, vars(node).values())}
        independent |= {id(it) for own in sources.modules.values() for it in vars(own).values()}

        def is_replaceable(value: Any) -> bool:
            kind: Any = type(value)
            is_mutable = isinstance(value, (list, set, dict, deque)) or (kinds.is_record(kind) and not kinds.is_frozen(kind))
            return is_mutable and id(value) not in independent

        taken = [*added, *decoder.taken]
        if not is_converted and not any(it is not taken and is_replaceable(it) for it, _ in graph.walk(taken, {})):
            return {}
        found: dict[int, Any] = {}
        for initial, loaded in decoder.counterparts():
            if initial is not loaded and is_replaceable(initial):
                found.setdefault(id(initial), loaded)
        return found

    def _fields(self, form: Any, types: dict[str, Any], decoder: Decoder, version: int) -> tuple[dict[str, Any], dict[str, Any]]:
        """The loaded fields, and the old values of those that both versions have, but the conversion's result lacks."""
        kind = type(self.root)
        if types["rows"]:
            form = decoder.root_fields(form, types["root"], self.root)
            if version == self.version:
                return form, {}
        names = [field.name for field in dataclasses.fields(kind)]
        kept = {name: form[name] for name in names if isinstance(form, dict) and name in form and [name] not in self._excluded}
        state = self._current(form, version)
        if isinstance(state, kind):
            state = {name: getattr(state, name) for name in names}
        elif not isinstance(state, dict):
            # A state with one field can take over from a plugin that saved only that value.
            if len(names) != 1:
                raise Refused("the saved state is not a dict; increase the version, and add on_convert")
            state = {names[0]: state}
        omitted = {name: value for name, value in kept.items() if name not in state}
        # JavaScript saves a BigInt as a string.
        coercion = Coercion(frozenset({"str"})) if types.get("hasBigInts") else decoder.coercion
        return coercion.fields(state, kind, self.root, "state"), omitted

    def _hidden_resets(self, omitted: dict[str, Any], saved: bytes, context: Context) -> Iterator[str]:
        """The host finds an omitted field by its JSON. It misses one that was saved like its initial value, although it differs: a
        reference to a large shared object is saved as `null`."""
        forms = json.loads(saved) if omitted else {}
        for name, value in omitted.items():
            initial, old = (json.loads(kinds.to_text(encode([it], context).form))[0] for it in (getattr(self.root, name, None), value))
            if forms.get(name) == initial != old:
                yield name
