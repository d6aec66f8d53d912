"""The host of a unit test: it implements the imports of wit/node.wit, and turns messages and alarms into the SDK's events."""

import json
from collections import Counter
from collections.abc import Callable, Mapping
from itertools import count
from types import SimpleNamespace
from typing import Any, NamedTuple

from .instance import Instance
from .services import SERVICES, Disk, Services, error_body, supports
from .state_check import StateCheck

REQUEST_TIMEOUT_MS = 4900
"""The default of `--request-timeout`."""

_MAX_BURST = 100
"""How many calls the services answer without time passing. A loop that only calls them would otherwise never end."""


class Sent(NamedTuple):
    """A message from the node. The body of a call has a `msg_id`, and that of a reply has `in_reply_to`."""

    dest: str
    body: dict[str, Any]


def _without_ids(text: str) -> dict[str, Any]:
    """The host numbers all messages itself."""
    return {name: value for name, value in json.loads(text).items() if name not in ("msg_id", "in_reply_to")}


def _pair(first: Any, second: Any) -> tuple[Any, Any]:
    return first, second


class Host:
    def __init__(
        self, plugin: str, name: str, nodes: list[str], settings: Mapping[str, str], manual_services: bool, latency: float
    ) -> None:
        self.sent: list[Sent] = []
        self.services = Services()
        self.instance = Instance(plugin, name)
        self._manual_services = manual_services
        self._latency_ms = self.instance.sdk("loop").milliseconds(latency)
        self._state_check = StateCheck(self.instance)
        self._alarms: dict[tuple[str, int], tuple[int, Callable[[], None]]] = {}
        self._requests: dict[int, tuple[str, Any]] = {}
        self._calls: dict[int, tuple[str, str | None]] = {}
        self._request_ids, self._call_ids, self._timer_ids, self._transit_ids = count(1), count(1), count(1), count(1)
        self._bursts: Counter[int] = Counter()
        self._node, self._loop = self.instance.sdk("node").node, self.instance.sdk("loop").loop
        self._connect(self.instance.sdk("contract"))
        context = SimpleNamespace(node_id=name, node_ids=nodes, settings=list(settings.items()))
        self._schedule("start", 0, 0, lambda: self._node.start_fresh(context))
        self.advance(0)

    def _connect(self, contract: Any) -> None:
        """Replaces the placeholders of the SDK's imports."""
        store, disk = contract.kv.Store, Disk()
        self._stores = dict(zip((store.LINEARIZABLE, store.SEQUENTIAL, store.LAST_WRITE_WINS), SERVICES))
        for interface, names in (
            (contract.host, "send reply fail call set_timer cancel_timer now"),
            (contract.kv, "read write cas"),
            (contract.oracle, "timestamp"),
            (contract.disk, "sync"),
        ):
            vars(interface).update({name: getattr(self, f"_{name}") for name in names.split()})
        vars(contract.disk).update({name: getattr(disk, name) for name in ("read", "scan", "write", "remove", "write_all")})
        contract.types.Failure = self.instance.sdk("disk").Change = _pair

    def advance(self, time_ms: int, is_done: Callable[[], object] = bool) -> None:
        """Runs the alarms that are due in this time. The clock stops early when `is_done` returns a true value."""
        clock, until_ms = self.instance, self.instance.now_ms + time_ms

        def run_alarms() -> None:
            while self._alarms:
                first = min(self._alarms, key=lambda name: self._alarms[name][0])
                if self._alarms[first][0] > (clock.now_ms if is_done() else until_ms):
                    break
                clock.now_ms, event = self._alarms.pop(first)
                event()
                self._loop.turn()
            if not is_done():
                clock.now_ms = until_ms

        self.instance.run(run_alarms)
        self._state_check.after_step()

    def deliver(self, src: str, body: dict[str, Any]) -> None:
        self._schedule("message", 0, 0, lambda: (self._finish_call if "in_reply_to" in body else self._receive)(src, body))
        self.advance(0)

    def _schedule(self, kind: str, number: int, after_ms: int, event: Callable[[], None]) -> None:
        self._alarms[kind, number] = self.instance.now_ms + after_ms, event

    def _receive(self, src: str, body: dict[str, Any]) -> None:
        request = next(self._request_ids) if "msg_id" in body else 0
        if request:
            self._requests[request] = src, body["msg_id"]
        if request and src.startswith("c"):
            self._schedule("request", request, REQUEST_TIMEOUT_MS, lambda: self._expire(request))
        self._node.spawn(self._node.handle(SimpleNamespace(src=src, request=request or None, body=json.dumps(body))))

    def _expire(self, request: int) -> None:
        del self._requests[request]
        self._node.expire(request)

    def _finish_call(self, src: str, body: dict[str, Any]) -> None:
        call = body["in_reply_to"]
        dest, field = self._calls.get(call, (None, None))
        if dest != src:
            return
        del self._calls[call]
        self._alarms.pop(("call", call), None)
        if body.get("type") == "error":
            self._settle(call, "Err", SimpleNamespace(code=body.get("code", 13), text=body.get("text", "")))
        else:
            self._settle(call, "Ok", json.dumps(body.get(field) if field else body))

    def _settle(self, call: int, case: str, value: Any) -> None:
        outcome = getattr(self.instance.sdk("contract"), case)()
        outcome.value = value
        self.instance.sdk("calls").settle(call, outcome)

    def _post(self, dest: str, body: dict[str, Any]) -> None:
        if dest == "operator":
            return
        if self._manual_services or dest not in SERVICES:
            self.sent.append(Sent(dest, body))
        elif self._latency_ms:
            self._schedule("transit", next(self._transit_ids), self._latency_ms, lambda: self._serve(dest, body))
        else:
            self._serve(dest, body)

    def _serve(self, service: str, body: dict[str, Any]) -> None:
        if not supports(service, body):
            return
        call = body.get("msg_id", 0)
        reply = {**self.services.serve(service, body), "in_reply_to": call}
        self._bursts[self.instance.now_ms] += 1
        after_ms = self._latency_ms or int(self._bursts[self.instance.now_ms] > _MAX_BURST)
        # Without a latency, the reply replaces the call's timeout.
        kind, number = ("transit", next(self._transit_ids)) if self._latency_ms else ("call", call)
        self._schedule(kind, number, after_ms, lambda: self._finish_call(service, reply))

    # ---- The imports ----

    def _send(self, dest: str, text: str) -> None:
        self._post(dest, _without_ids(text))

    def _reply(self, request: int, text: str) -> None:
        self._alarms.pop(("request", request), None)
        if request in self._requests:
            src, msg_id = self._requests.pop(request)
            self._post(src, {**_without_ids(text), "in_reply_to": msg_id})

    def _fail(self, request: int, failure: tuple[int, str]) -> None:
        self._reply(request, json.dumps(error_body(*failure)))

    def _call(self, dest: str, text: str, timeout_ms: int, field: str | None = None) -> int:
        call = next(self._call_ids)
        self._calls[call] = dest, field
        timeout = {**error_body(0, f"no answer from {dest} in time"), "in_reply_to": call}
        self._schedule("call", call, timeout_ms, lambda: self._finish_call(dest, timeout))
        self._post(dest, {**_without_ids(text), "msg_id": call})
        return call

    def _set_timer(self, after_ms: int) -> int:
        timer = next(self._timer_ids)
        self._schedule("timer", timer, max(after_ms, 1), lambda: self._loop.fire(timer))
        return timer

    def _cancel_timer(self, timer: int) -> None:
        self._alarms.pop(("timer", timer), None)

    def _now(self) -> int:
        return self.instance.now_ms * 1_000_000

    def _read(self, store: Any, key: str, timeout_ms: int) -> int:
        return self._call(self._stores[store], f'{{"type":"read","key":{key}}}', timeout_ms, "value")

    def _write(self, store: Any, key: str, value: str, timeout_ms: int) -> int:
        return self._call(self._stores[store], f'{{"type":"write","key":{key},"value":{value}}}', timeout_ms, "value")

    def _cas(self, store: Any, key: str, old: str, new: str, create: bool, timeout_ms: int) -> int:
        option = ',"create_if_not_exists":true' if create else ""
        return self._call(self._stores[store], f'{{"type":"cas","key":{key},"from":{old},"to":{new}{option}}}', timeout_ms, "value")

    def _timestamp(self, timeout_ms: int) -> int:
        return self._call("lin-tso", '{"type":"ts"}', timeout_ms, "ts")

    def _sync(self) -> int:
        call = next(self._call_ids)
        self._schedule("call", call, 0, lambda: self._settle(call, "Ok", "null"))
        return call
