"""The node: its handlers, who it is, and what it can cause."""

import asyncio
import inspect
import sys
from collections.abc import Awaitable, Callable, Coroutine, Iterable
from contextlib import AbstractAsyncContextManager
from contextvars import copy_context
from dataclasses import dataclass
from types import FrameType
from typing import Any, TypeVar

from . import frozen
from .assertions import declare
from .body import MAX_DEPTH, MAX_STORED_DEPTH, Body, decode, encode_body, picture
from .calls import DEFAULT_TIMEOUT, outcome
from .contract import IS_COMPONENT, NotRunning, host, oracle, types
from .declared import DeclaredState
from .dropped import log_unhandled
from .errors import ErrorCode, RpcError, place_of, summary
from .job import protected
from .log import logger, printable
from .loop import Owner, loop, milliseconds, owner, start_task
from .migration import Convert, Load, Migration, Refused, Save
from .probation import probation
from .work import Work, pending


@dataclass(slots=True)
class Message:
    """A message as it came in. It may be kept in the state, and answered in a later event or after a swap."""

    src: str
    """Who sent it."""
    body: Body
    """What it says, with its `type`."""
    _request: int | None = None

    @property
    def is_expired(self) -> bool:
        """Whether the sender is a client that has given up, because its request has gone unanswered for 4.9 s (see `host
        --request-timeout`). An answer would be dropped now, since a node must not write to a client that is gone. A handler
        that may take that long should answer earlier, with `ErrorCode.TIMEOUT` if the outcome is not known: see
        `asyncio.timeout`."""
        return self._request is not None and self.src.startswith("c") and self._request <= node.expired_until

    def reply(self, body: dict[str, Any]) -> None:
        """Replies, if the sender expects that. Only the first reply counts."""
        text = encode_body(body)
        if self._request is not None:
            host.reply(self._request, text)

    def fail(self, error: RpcError) -> None:
        """Replies with an error."""
        if not isinstance(error, RpcError):
            raise TypeError(f"Message.fail takes an RpcError, not {error!r}")
        _refuse(self.src, self._request, error)


Handler = Callable[[Message], Awaitable[dict[str, Any] | None]]

_ONE_STATE = "a plugin has one state: call node.state once, at the top level, and use neither on_save nor on_load with it"


class Node:
    """This node. There is one, `glomers.node`."""

    id: str
    """Its name. Like what follows, it is known from `on_init` on."""
    ids: list[str]
    """All nodes, this one included, in the same order everywhere."""
    peers: list[str]
    """All other nodes, in the same order."""
    settings: list[tuple[str, str]]
    """The plugin's settings, `--set key=value`."""

    def __init__(self) -> None:
        self._handlers: dict[str, Handler] = {}
        self._init: Callable[[], None] | None = None
        self._start: Callable[[], None] | None = None
        self._state: Callable[[], Any] | None = None
        self._migration = Migration()
        # The host forgets clients' requests in the order of their numbers.
        self.expired_until = -1

    def __getattr__(self, name: str) -> Any:
        if name in ("id", "ids", "peers", "settings"):
            raise AttributeError(f"node.{name} is not known at the top level, where no node runs yet; read it in `node.on_init`")
        raise AttributeError(f"'Node' object has no attribute {name!r}", name=name, obj=self)

    # ---- What a plugin defines ----

    def state(self, initial: Any, *, version: int = 1, exclude: Iterable[str] = ()) -> Any:
        """Declares a dataclass as the node's state, and returns the instance. See `__init__.pyi`."""
        if self._migration.save is not None or self._migration.load is not None or hasattr(self, "id"):
            raise ValueError(_ONE_STATE)
        root = initial() if isinstance(initial, type) else initial
        self._migration = DeclaredState(root, version, self._migration.convert, exclude)
        # With an `on_init`, the start hook runs after the state is loaded.
        self._init = self._init or (lambda: None)
        return root

    def _explicit(self) -> Migration:
        if isinstance(self._migration, DeclaredState):
            raise ValueError(_ONE_STATE)
        return self._migration

    def handler(self, type: str) -> Callable[[Handler], Handler]:
        """Makes a coroutine the handler of messages of a type. It returns the body of the answer."""
        if not isinstance(type, str):
            raise TypeError(f'node.handler takes a message type, as in `@node.handler("echo")`, not {type!r}')

        def register(handler: Handler) -> Handler:
            if not inspect.iscoroutinefunction(handler):
                raise TypeError(f"the handler of {type!r} is not a coroutine function: write `async def`")
            if type in self._handlers:
                raise ValueError(f"{type!r} already has a handler")
            self._handlers[type] = handler
            return handler

        return register

    def on_init(self, init: Callable[[], None]) -> Callable[[], None]:
        """Makes a function set the initial values, before the first message. If it raises, the node does not start. It cannot
        await anything, but `spawn` what does.

        A hot swap repeats it without effects before `on_load`: its messages and writes are dropped, and its calls get their
        original outcomes."""
        self._init = at_once("on_init", init, "; `node.spawn` runs a coroutine")
        return init

    def on_start(self, start: Callable[[], None]) -> Callable[[], None]:
        """Makes a function the start hook, which spawns the background work. It runs after `on_init`, and again in the new
        version after `on_load`, so it must not reset the state. If it raises, the node does not start.

        In a plugin with neither `on_init` nor `node.state`, it runs before `on_load`, and may set initial values."""
        self._start = at_once("on_start", start, "; `node.spawn` runs a coroutine")
        return start

    def on_inspect(self, state: Callable[[], Any]) -> Callable[[], Any]:
        """Makes a function say what to show of the node's state to people and to the bench, best a dict: role, term, how much
        is committed. It is called between events and must cause nothing: no message, no timer, no random number."""
        self._state = at_once("on_inspect", state)
        return state

    def on_save(self, *, version: int) -> Callable[[Save], Save]:
        """Makes a function return the state for a successor, and so lets the plugin be swapped while the node runs, for
        another version or another algorithm that understands its state. A state is anything that JSON can hold; a set
        becomes a sorted list, a tuple a list, and a key a string. `on_load` must convert these back, or the swap is
        refused; only tuples inside a list or a dict are restored without that. The version counts the forms of the
        state: increase it when older ones can no longer be loaded as they are. The function must change nothing: it is
        also called at the start and after `on_load`, to detect a renamed field.

        The swap waits for unanswered requests, and for tasks and timers that the state and `on_start` would not bring back."""

        def register(save: Save) -> Save:
            self._explicit().version, self._migration.save = version, at_once("on_save", save)
            return save

        return register

    def on_load(self, load: Load) -> Load:
        """Makes a function take over the state that a predecessor saved. It runs after `on_init`. A field that the predecessor
        did not have keeps its initial value, unless the function gives it another. If it raises, the old plugin keeps running."""
        self._explicit().load = at_once("on_load", load, "; `node.spawn` runs a coroutine")
        return load

    def on_convert(self, convert: Convert) -> Convert:
        """Makes a function turn a state of another version into the form of today. `None` means that it does not know that
        version."""
        self._migration.convert = at_once("on_convert", convert)
        return convert

    # ---- What a plugin can do ----

    def send(self, dest: str, body: dict[str, Any]) -> None:
        """Sends a message that expects no answer. It may be lost without notice."""
        host.send(checked(dest), encode_body(body))

    async def call(self, dest: str, body: dict[str, Any], *, timeout: float = DEFAULT_TIMEOUT) -> dict[str, Any]:
        """Sends a request when it is awaited, and returns the answer's body. An error that comes back is raised as
        `RpcError`, and so is the timeout, after so many seconds."""
        return await outcome(host.call(checked(dest), encode_body(body), milliseconds(timeout)))

    async def timestamp(self, *, timeout: float = DEFAULT_TIMEOUT) -> int:
        """The next timestamp of lin-tso, greater than all before."""
        return await outcome(oracle.timestamp(milliseconds(timeout)))

    def uninterrupted(self) -> AbstractAsyncContextManager[None]:
        """`async with node.uninterrupted():` runs one job so that a hot swap does not end it halfway, unless the swap is forced.
        While a swap waits, the job does not begin, and the swap may end its task here. So take the job's data from the state inside
        the block. Jobs nest, and an exception ends its job."""
        caller = sys._getframe(1)
        place = place_of(caller.f_code, caller.f_lineno)
        return protected(printable(f"the job at {place}") if place else "a job", _current_request)

    def spawn(self, coroutine: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        """Runs a coroutine alongside the handlers. Nobody has to wait for it; an exception in it is logged."""
        if not IS_COMPONENT and asyncio._get_running_loop() is not loop:
            coroutine.close()
            raise NotRunning("node.spawn needs the host; test it with `start` from glomers.testing")
        task = start_task(coroutine)
        if not task.done():
            loop.track(task)
        elif task._exception is not None:
            _report_failed_start(task)
        try:
            return task
        finally:
            # As in `create_task`.
            del task

    # ---- What the host tells ----

    def _identify(self, context: types.Context) -> None:
        """Learns who it is."""
        declare()
        for warning in frozen.problems(of_time=True):
            logger.warning(warning)
        if errors := frozen.problems(of_time=False):
            raise Refused("; ".join(errors))
        self.id, self.ids, self.settings = context.node_id, context.node_ids, context.settings
        self.peers = [name for name in self.ids if name != self.id]

    def start_fresh(self, context: types.Context) -> None:
        """Starts without a predecessor."""
        self._begin(context)
        self._initialize(self._migration.record_fields())
        self.run_start_hook()

    def resume(self, context: types.Context, saved: bytes, version: int) -> None:
        """Starts with the state of a predecessor, in one step, and without `on_init` or defaults."""
        self._begin(context)
        _run_as_start(lambda: self._migration.take_over(saved, version, self._migration.prepare(), with_defaults=False))
        self.run_start_hook()

    def prepare(self, context: types.Context, with_init: bool) -> None:
        """The first step of a successor."""
        self._begin(context)
        # The tasks of an early start hook continue after `on_load`.
        loop.postpone()
        state = self._migration.prepare()
        if with_init or self._init is None:
            self._initialize(state)

    def restore(self, saved: bytes, version: int) -> None:
        """The second step of a successor."""
        _run_as_start(lambda: self._migration.take_over(saved, version, self._migration.initial_state(), with_defaults=True))
        loop.resume()

    def run_start_hook(self) -> None:
        """The last step of every start."""
        loss, self._migration.loss = self._migration.loss, ""
        if loss:
            # This form lets the host force the swap. After an error of `restore`, it would skip `on_init`, and so hide a rename in it.
            raise Refused(f"loss: {loss}")
        if self._init is not None and self._start is not None:
            _run_as_start(self._start)

    def _begin(self, context: types.Context) -> None:
        """In a plugin without `on_init`, the start hook runs first."""
        self._identify(context)
        if self._init is None and self._start is not None:
            _run_as_start(self._start)

    def _initialize(self, state: Any) -> None:
        if self._init is not None:
            self._init()
            state = self._migration.initial_state()
        self._migration.record_init_fields(state)

    def save(self) -> tuple[int, bytes] | None:
        """What a successor has to know, and the version of its form. `None` means not yet."""
        if self._migration.save is not None and not loop.is_at_rest():
            return None
        return self._migration.version, self._migration.saved(with_init_fields=False)

    def snapshot(self) -> tuple[int, bytes]:
        """Like `save`, whatever work is pending."""
        return self._migration.version, self._migration.saved(with_init_fields=True)

    def pending(self) -> list[Work]:
        """The work that waits for an event."""
        # Reading the requests from the frames here saves recording them for every message.
        frames = {task: _handler_frame(task) for task in loop.tasks()}
        return list(pending({task: frame.f_locals["message"].request for task, frame in frames.items() if frame}))

    def inspected(self) -> str:
        """What it shows of its state."""
        if self._state is None and isinstance(self._migration, DeclaredState):
            return self._migration.picture()
        return "null" if self._state is None else picture(self._state())

    def expire(self, request: int) -> None:
        """Learns that a client has given up."""
        self.expired_until = request

    async def handle(self, message: types.Message) -> None:
        """Handles a message and answers it."""
        try:
            answer = await self._handled(message)
            if answer is not None:
                host.reply(message.request, answer)
        except RpcError as error:
            _refuse(message.src, message.request, error)
        except (Exception, asyncio.CancelledError) as error:
            probation.report(error)
            logger.exception("a handler failed")
            _refuse(message.src, message.request, RpcError(ErrorCode.CRASH, summary(error)))

    async def _handled(self, message: types.Message) -> str | None:
        """The text of the answer, if there is one and somebody waits for it."""
        try:
            body = Body(decode(message.body, MAX_DEPTH if message.src.startswith("c") else MAX_STORED_DEPTH))
        except ValueError as error:
            raise RpcError(ErrorCode.MALFORMED_REQUEST, f"the body cannot be read: {error}") from None
        handler = self._handlers.get(str(body["type"]))
        if handler is None:
            if message.request is None:
                log_unhandled(message.src, str(body["type"]))
                return None
            raise RpcError(ErrorCode.NOT_SUPPORTED, f"messages of type {body['type']!r} are not supported")
        answer = await handler(Message(message.src, body, message.request))
        if answer is None or message.request is None:
            return None
        try:
            return encode_body(answer)
        except Exception as error:
            # No line of the plugin is at work any more.
            error.add_note(f"in the reply to {body['type']!r}")
            raise


def _refuse(src: str, request: int | None, error: RpcError) -> None:
    if request is not None:
        host.fail(request, types.Failure(error.code, printable(error.text)))
    else:
        logger.warning("message from %s dropped: %s", src, error)


F = TypeVar("F", bound=Callable[..., Any])


def at_once(place: str, function: F, instead: str = "") -> F:
    """A function that does its work when it is called. Nobody would await a coroutine."""
    if inspect.iscoroutinefunction(function):
        raise TypeError(f"the function of {place} is a coroutine function: write `def`, not `async def`{instead}")
    return function


def checked(name: str) -> str:
    """A name that is Unicode. Anything else would end the node on the way to the host, without a traceback."""
    if not isinstance(name, str):
        raise TypeError(f"a node name must be a str, not {name!r}")
    name.encode()
    return name


def _handler_frame(task: asyncio.Task[Any] | None) -> FrameType | None:
    frame = getattr(task and task.get_coro(), "cr_frame", None)
    return frame if frame is not None and frame.f_code is Node.handle.__code__ else None


def _current_request() -> int | None:
    frame = _handler_frame(asyncio.current_task())
    return frame.f_locals["message"].request if frame else None


def _report_failed_start(task: asyncio.Task[Any]) -> None:
    if probation.is_watching(task):
        loop.track(task)
    else:
        # It refers to the frames that have called `spawn`, and they may keep the task: asyncio would log it late or never.
        logger.error("a task failed as it started", exc_info=task.exception())


def _run_as_start(work: Callable[[], None]) -> None:
    context = copy_context()
    context.run(owner.set, Owner.START)
    context.run(work)


node = Node()
