"""Tests the harness. If `REQUESTS` is set, this file only sends those, and the caller checks the outcome."""

import json
import logging
import os
import unittest
from pathlib import Path

from glomers.testing import RunningNode, start

READ = {"type": "read", "key": "sum"}


def spawned(task: str, *, at_start: bool) -> RunningNode:
    node = start(settings={"task": task} if at_start else {})
    if not at_start:
        node.request({"type": "spawn", "task": task})
    return node


class RequestsTest(unittest.TestCase):
    def test_requests(self) -> None:
        node = start()
        for request in json.loads(os.environ.get("REQUESTS", "[]")):
            node.request(request)
        node.advance(2)


@unittest.skipIf("REQUESTS" in os.environ, "only the requests are sent")
class HarnessTest(unittest.TestCase):
    def test_the_services_follow_the_vectors(self) -> None:
        for node in start(), start(service_latency=0.005):
            for service, text, expected in json.loads(Path(__file__).with_name("vectors.json").read_bytes()):
                reply = node.request({"type": "forward", "dest": service, "text": text})
                self.assertEqual(None if reply.get("code") == 0 else reply, expected, text)

    def test_a_latency_exposes_a_lost_update(self) -> None:
        for latency, total in (0, 2), (0.005, 1):
            node = start(service_latency=latency)
            for client in "c1", "c2":
                node.deliver(client, {"type": "increment", "msg_id": 1})
            node.advance(0.02)
            self.assertEqual((len(node.sent()), node.service("lin-kv", READ)["value"]), (2, total))
        self.assertEqual(start(service_latency=0.6).request({"type": "increment"})["code"], 0)
        self.assertRaises(ValueError, start, service_latency=-1)

    def test_a_dead_task_fails_although_a_variable_holds_it_and_logs_are_off(self) -> None:
        logging.disable()
        self.addCleanup(logging.disable, logging.NOTSET)
        for task, cause in ("die", "dead"), ("supervise", "dead"), ("gossip", "no answer"):
            self.assertRaisesRegex(AssertionError, cause, spawned(task, at_start=True).advance, 1)
            self.assertRaisesRegex(AssertionError, cause, spawned(task, at_start=False).advance, 6)

    def test_a_failed_task_may_be_awaited_later(self) -> None:
        node = spawned("retrieve", at_start=True)
        node.deliver("c1", {"type": "spawn", "task": "die", "awaits": True})
        for _ in range(20):
            node.advance(1)

    def test_a_stored_request_gets_only_its_first_reply(self) -> None:
        node = start()
        for client in "c1", "c2":
            node.deliver(client, {"type": "wait", "msg_id": 7})
        node.deliver("n2", {"type": "wait"})
        self.assertEqual(node.sent(), [])
        node.request({"type": "release"})
        error = {"type": "error", "code": 11, "text": "busy", "in_reply_to": 7}
        self.assertEqual(node.sent(), [("c1", {"type": "wait_ok", "in_reply_to": 7}), ("c2", error)])
