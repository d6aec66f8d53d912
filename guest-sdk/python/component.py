"""What componentize-py turns into a component: it imports the plugin and passes the contract's events to its node."""

import gc
import linecache
import sys
from collections.abc import Iterator
from contextlib import contextmanager

from componentize_py_types import Err, Result
from wit_world import exports
from wit_world.exports import handover, migrate
from wit_world.imports import types

from . import assertions, building, system, variables
from .calls import settle
from .errors import summary
from .log import logger, printable
from .loop import loop
from .migration import Refused
from .node import node
from .probation import probation
from .work import mark_top_level_tasks

# It comes last, because `building` must watch its top level.
import plugin  # isort: skip


@contextmanager
def may_refuse(defect: str) -> Iterator[None]:
    """Tells the host why the plugin does not do what it was asked. What is no refusal of the SDK's is a defect."""
    try:
        yield
    except Refused as error:
        raise Err(printable(str(error))) from error
    except Exception as error:
        logger.exception(defect)
        raise Err(printable(summary(error))) from error


@contextmanager
def without_collections() -> Iterator[None]:
    """Loading creates many objects and no garbage, so the collector would search them in vain."""
    was_enabled = gc.isenabled()
    gc.disable()
    try:
        yield
    finally:
        if was_enabled:
            gc.enable()


class Node(exports.Node):
    """Interface `node`."""

    def init(self, context: types.Context) -> None:
        system.start()
        with may_refuse("the node cannot start"):
            node.start_fresh(context)
        loop.turn()
        variables.record("started")

    def on_message(self, message: types.Message) -> None:
        node.spawn(node.handle(message))
        loop.turn()


class Events(exports.Events):
    """Interface `events`."""

    def on_reply(self, call: int, outcome: Result[str, types.Failure]) -> None:
        settle(call, outcome)
        loop.turn()

    def on_timer(self, timer: int) -> None:
        loop.fire(timer)
        loop.turn()


class Expiry(exports.Expiry):
    """Interface `expiry`."""

    def on_expired(self, request: int) -> None:
        node.expire(request)


class Inspect(exports.Inspect):
    """Interface `inspect`."""

    def state(self) -> str:
        try:
            return node.inspected()
        except Exception:
            logger.exception("the state cannot be inspected")
            return "null"


class Migrate(exports.Migrate):
    """Interface `migrate`."""

    def save(self) -> migrate.Saved | None:
        with may_refuse("the state cannot be saved"):
            saved = node.save()
        return None if saved is None else migrate.Saved(*saved)

    def load(self, context: types.Context, saved: migrate.Saved) -> None:
        system.start()
        with may_refuse("the saved state cannot be loaded"):
            node.resume(context, saved.bytes, saved.version)
        loop.turn()


class Handover(exports.Handover):
    """Interface `handover`."""

    def snapshot(self) -> handover.State:
        with may_refuse("the state cannot be saved"):
            return handover.State(*node.snapshot())

    def pending(self) -> list[handover.Work]:
        return [handover.Work(*work) for work in node.pending()]

    def prepare(self, context: types.Context, with_init: bool) -> None:
        system.start()
        probation.is_starting = True
        with may_refuse("the node cannot start"):
            node.prepare(context, with_init)
        loop.turn()

    def restore(self, state: handover.State) -> None:
        variables.record("prepared")
        with may_refuse("the saved state cannot be loaded"), without_collections():
            node.restore(state.bytes, state.version)
        variables.record("restored")

    def start(self) -> None:
        probation.is_starting = False
        with may_refuse("the node cannot start"):
            node.run_start_hook()
            loop.turn()
        variables.record("started")

    def set_probation(self, is_on: bool) -> None:
        probation.set(is_on)


class Variables(exports.Variables):
    """Interface `variables`."""

    def report(self) -> str:
        return variables.report()


def read_sources(directory: str) -> None:
    """Keeps the lines that tracebacks show, and finds the assertions in them: there are no files when the node runs."""
    for module in list(sys.modules.values()):
        file = getattr(module, "__file__", None)
        if file is not None and file.startswith(directory) and linecache.getlines(file):
            size, _, lines, name = linecache.cache[file]
            # Without a time it is not compared with the file.
            linecache.cache[file] = (size, None, lines, name)
            assertions.find(module, "".join(lines))
            variables.find(module, file.removeprefix(directory), lines)


read_sources(plugin.__file__.removesuffix("plugin.py"))
mark_top_level_tasks()
building.end()
