"""Unit tests for a plugin, in an ordinary Python and in virtual time. The test plays the clients and the other nodes.

    node = start(nodes=["n1", "n2"])
    node.request({"type": "broadcast", "message": 7})
    node.advance(0.2)
    [call] = node.sent()
    node.answer(call, {"type": "gossip_ok"})

Each method returns when the plugin waits for its next event. It fails the test if a handler or a task has an uncaught exception,
breaks an assertion, or never waits. The clocks of `asyncio` and `time` are virtual, but `datetime.now` is not.
"""

import json
from collections.abc import Mapping, Sequence
from typing import Any

from .harness.host import REQUEST_TIMEOUT_MS, Host, Sent

__all__ = ["RunningNode", "Sent", "start"]

_CLIENT = "c0"
"""The sender of `request`."""


class RunningNode:
    """A node under test."""

    def __init__(self, host: Host) -> None:
        self._host = host
        self._last_request = 0
        self.plugin: Any = host.instance.plugin
        """This node's copy of the plugin's module, as in `node.plugin.state`."""

    def request(self, body: Mapping[str, Any]) -> dict[str, Any]:
        """Sends a client's request, and returns the body of the reply, which may be an error. Up to 5 s pass until there is one."""
        self._last_request += 1

        def replies() -> list[Sent]:
            return [it for it in self._host.sent if it.dest == _CLIENT and it.body.get("in_reply_to") == self._last_request]

        self.deliver(_CLIENT, {**body, "msg_id": self._last_request})
        self._host.advance(REQUEST_TIMEOUT_MS, is_done=replies)
        for reply in replies():
            self._host.sent.remove(reply)
            del reply.body["in_reply_to"]
            return reply.body
        raise AssertionError(f"no reply to {body}; to answer the node's calls first, use `deliver`")

    def deliver(self, src: str, body: Mapping[str, Any]) -> None:
        """Delivers a message without letting time pass. If it has a `msg_id`, its reply appears in `sent`."""
        self._host.deliver(src, dict(body))

    def sent(self) -> list[Sent]:
        """Returns the messages that the node has sent since the last call of this method."""
        messages, self._host.sent = self._host.sent, []
        return messages

    def answer(self, call: Sent, body: Mapping[str, Any]) -> None:
        """Replies to one of the node's calls."""
        if "msg_id" not in call.body:
            raise ValueError(f"only a call can be answered, not {call}")
        self.deliver(call.dest, {**body, "in_reply_to": call.body["msg_id"]})

    def advance(self, seconds: float) -> None:
        """Lets time pass. Timers fire, and unanswered calls time out."""
        self._host.advance(max(round(seconds * 1000), 0))

    def service(self, name: str, body: Mapping[str, Any]) -> dict[str, Any]:
        """Sends a request to a service as another node would, as in `service("seq-kv", {"type": "read", "key": "sum"})`."""
        return self._host.services.serve(name, body)

    def state(self) -> Any:
        """Returns the state as reports show it."""
        return json.loads(self._host.instance.run(self._host.instance.sdk("node").node.inspected))


def start(
    plugin: str = "plugin",
    *,
    nodes: Sequence[str] = (),
    id: str | None = None,
    settings: Mapping[str, str] | None = None,
    manual_services: bool = False,
    service_latency: float = 0,
) -> RunningNode:
    """Starts a node with fresh copies of the project's modules, and an empty disk. `plugin` names a module in the test's directory,
    or in the nearest one above it.

    `nodes` are all nodes, by default n1 alone, and `id` is by default the first. With `manual_services`, the test answers the
    calls to services. Otherwise they are in memory, and never stale. A message to or from them takes `service_latency` seconds,
    so that the requests of consecutive calls of `deliver` overlap."""
    if not service_latency >= 0:
        raise ValueError(f"service_latency must be at least 0, not {service_latency}")
    names = list(nodes or [id or "n1"])
    return RunningNode(Host(plugin, id or names[0], names, settings or {}, manual_services, service_latency))
