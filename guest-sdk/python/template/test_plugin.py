"""`python -m unittest` runs this file. ./glomers/testing.py documents the harness."""

import unittest

from glomers import ErrorCode
from glomers.testing import start


class EchoTest(unittest.TestCase):
    def test_returns_the_value_and_refuses_a_request_without_one(self) -> None:
        node = start()
        self.assertEqual(node.request({"type": "echo", "echo": "hello"}), {"type": "echo_ok", "echo": "hello"})
        self.assertEqual(node.request({"type": "echo"})["code"], ErrorCode.MALFORMED_REQUEST)
        self.assertEqual(node.sent(), [])
