"""Maelstrom's protocol: one JSON message per line on standard input and output.

You do not need to change this file.
"""

from __future__ import annotations

import asyncio
import itertools
import json
import sys
import traceback
from collections.abc import Awaitable, Callable, Coroutine
from dataclasses import dataclass
from enum import IntEnum
from typing import Any

Body = dict[str, Any]


class ErrorCode(IntEnum):
    """Maelstrom's error codes. After TIMEOUT or CRASH, the request may or may not have taken effect."""

    TIMEOUT = 0
    NOT_SUPPORTED = 10
    TEMPORARILY_UNAVAILABLE = 11
    MALFORMED_REQUEST = 12
    CRASH = 13
    KEY_DOES_NOT_EXIST = 20
    PRECONDITION_FAILED = 22
    TXN_CONFLICT = 30


class RpcError(Exception):
    """An error reply. Raise one in a handler to choose the code."""

    def __init__(self, code: int, text: str) -> None:
        super().__init__(f"error {code:d}: {text}")
        self.code = code
        self.text = text


@dataclass
class Message:
    """An incoming message."""

    src: str
    body: Body


Handler = Callable[[Message], Awaitable[Any]]


class Node:
    """This process's member of the cluster. `id`, `ids` and `peers` are known from `on_start` on."""

    def __init__(self) -> None:
        self.id = ""
        self.ids: list[str] = []
        self.peers: list[str] = []
        self._handlers: dict[str, Handler] = {}
        self._on_start: list[Callable[[], None]] = []
        self._msg_ids = itertools.count(1)
        self._pending: dict[int, asyncio.Future[Body]] = {}
        self._tasks: set[asyncio.Task[None]] = set()

    def handler(self, kind: str) -> Callable[[Handler], Handler]:
        """Registers the handler for a message type. The body that it returns, if any, is the reply."""

        def register(handler: Handler) -> Handler:
            self._handlers[kind] = handler
            return handler

        return register

    def on_start(self, function: Callable[[], None]) -> Callable[[], None]:
        """Registers a function that is called once the node knows its name."""
        self._on_start.append(function)
        return function

    def send(self, dest: str, body: Body) -> None:
        """Sends a message that gets no reply. It may be lost."""
        print(json.dumps({"src": self.id, "dest": dest, "body": body}), flush=True)

    def reply(self, request: Message, body: Body) -> None:
        """Replies to a request. It does nothing if the sender used `send`."""
        if "msg_id" in request.body:
            self.send(request.src, {**body, "in_reply_to": request.body["msg_id"]})

    async def call(self, dest: str, body: Body, *, timeout: float = 1.0) -> Body:
        """Sends a request and returns the reply's body. An error reply or a timeout raises RpcError."""
        msg_id = next(self._msg_ids)
        self._pending[msg_id] = asyncio.get_running_loop().create_future()
        try:
            self.send(dest, {**body, "msg_id": msg_id})
            await asyncio.wait([self._pending[msg_id]], timeout=timeout)
        finally:
            future = self._pending.pop(msg_id)
        if not future.done():
            raise RpcError(ErrorCode.TIMEOUT, f"no reply from {dest}")
        reply = future.result()
        if reply["type"] == "error":
            raise RpcError(reply["code"], reply.get("text", ""))
        return reply

    def spawn(self, coroutine: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        """Runs a coroutine in the background. An exception in it is logged."""
        task = asyncio.create_task(coroutine)
        # The event loop keeps only weak references to tasks.
        self._tasks.add(task)
        task.add_done_callback(self._finish)
        return task

    def run(self) -> None:
        """Handles messages, each in its own task, until standard input ends."""
        asyncio.run(self._serve())

    async def _serve(self) -> None:
        while line := await asyncio.to_thread(sys.stdin.readline):
            envelope = json.loads(line)
            message = Message(envelope["src"], envelope["body"])
            if "in_reply_to" in message.body:
                # A reply that comes after its timeout is dropped.
                future = self._pending.get(message.body["in_reply_to"])
                if future is not None and not future.done():
                    future.set_result(message.body)
            elif message.body["type"] == "init":
                self._start(message)
            else:
                self.spawn(self._dispatch(message))

    def _start(self, message: Message) -> None:
        self.id, self.ids = message.body["node_id"], message.body["node_ids"]
        self.peers = [name for name in self.ids if name != self.id]
        self.reply(message, {"type": "init_ok"})
        for function in self._on_start:
            function()

    async def _dispatch(self, message: Message) -> None:
        kind = message.body["type"]
        try:
            if kind not in self._handlers:
                raise RpcError(ErrorCode.NOT_SUPPORTED, f"no handler for {kind}")
            body = await self._handlers[kind](message)
            if body is not None:
                self.reply(message, body)
        except RpcError as error:
            print(f"{kind} from {message.src} failed: {error}", file=sys.stderr)
            self.reply(message, {"type": "error", "code": error.code, "text": error.text})
        except Exception as error:
            self.reply(message, {"type": "error", "code": ErrorCode.CRASH, "text": repr(error)})
            raise

    def _finish(self, task: asyncio.Task[None]) -> None:
        self._tasks.discard(task)
        if not task.cancelled() and (error := task.exception()) is not None:
            traceback.print_exception(type(error), error, error.__traceback__)


node = Node()
