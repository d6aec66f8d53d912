"""`python -m unittest` runs this file. A handler that calls the host needs `host converse` or `host test` instead."""

import unittest

import plugin
from glomers import Body, Message, RpcError


class EchoTest(unittest.IsolatedAsyncioTestCase):
    async def test_returns_the_value_and_refuses_a_request_without_one(self):
        reply = await plugin.echo(Message("c1", Body(echo="hello")))
        self.assertEqual(reply, {"type": "echo_ok", "echo": "hello"})
        with self.assertRaises(RpcError):
            await plugin.echo(Message("c1", Body()))
