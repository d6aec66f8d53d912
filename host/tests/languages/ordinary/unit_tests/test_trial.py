import json
import unittest
from pathlib import Path

import glomers
from glomers.testing import start


class HarnessTest(unittest.TestCase):
    def test_the_transcript(self):
        node, expected = start(nodes=["n1", "n2"], manual_services=True), []
        for line in [*Path("conversation.txt").read_text().replace("+ 0s\n", "").splitlines()[3:], "+ 0ms"]:
            message = json.loads(line[2:]) if line.startswith(("<", ">")) else {}
            if line.startswith("<"):
                expected.append((message["dest"], message["body"]))
                continue
            self.assertEqual(node.sent(), expected)
            expected = []
            if message:
                node.deliver(message["src"], message["body"])
            elif line.startswith("+"):
                node.advance(int(line[2:-2]) / 1000)

    def test_each_node_has_its_own_services_and_state(self):
        for node in start(), start():
            for request, reply in json.loads(Path("services.json").read_text()):
                self.assertEqual(node.service("lin-kv", request), reply)
            self.assertEqual(node.request({"type": "add"}), {"type": "add_ok"})
            self.assertEqual((node.state(), node.plugin.state.added), ({"added": 1}, 1))
            node.deliver("c1", {"type": "relay", "msg_id": 1})
            node.answer(node.sent()[0], {"type": "ask_ok"})
            self.assertEqual(node.sent()[0].body["code"], -1)

    def test_the_sdk_also_loads_without_the_harness_and_its_stub_names_all_of_it(self):
        self.assertRaisesRegex(RuntimeError, "needs the host", glomers.node.send, "n2", {})
        members = [name for kind in (glomers.Kv, glomers.Disk, glomers.ErrorCode) for name in vars(kind) if name[0] != "_"]
        for name in [*glomers.__all__, *members, *(name for name in vars(glomers.Node) if name.startswith("on_"))]:
            self.assertRegex(Path("glomers/__init__.pyi").read_text(), rf"\s{name}[(: ]")
