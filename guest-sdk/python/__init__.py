"""Write a node of a distributed system in Python: a coroutine for each type of message, in a file `plugin.py`.

    from glomers import ErrorCode, RpcError, node, seq_kv

    @node.handler("add")
    async def add(message):
        while True:
            value = await seq_kv.read("counter", default=0)
            try:
                await seq_kv.cas("counter", value, value + message.body["delta"], create=True)
                return {"type": "add_ok"}
            except RpcError as error:
                if error.code != ErrorCode.PRECONDITION_FAILED:
                    raise

What a handler returns is the answer; `None` answers nothing. An `RpcError` that leaves it, its own or that of a call,
becomes an error reply. Any other exception is a defect: it is logged with its traceback, and its client gets error 13.
During the probation after a hot swap, such a defect in a handler, a task or a callback rolls the new version back.
A type without a handler is error 10, a field that `message.body[...]` does not find is error 12.

The event loop is asyncio's, driven by the host: `asyncio.sleep`, `gather`, `timeout`, `Lock`, `Queue` and so on work;
what needs sockets, threads or processes does not, and `time.sleep` raises an error. Handlers run until they wait, one at
a time. `print` and `logging` go to the node's log; `time` and `random` are the host's, so the same seed gives the same
run.

Keep the node's data in one dataclass, which reports show and a hot swap passes on. `__init__.pyi` lists the API.

    @dataclass
    class State:
        value: int = 0

    state = node.state(State())

Set initial values that depend on the node in `on_init`, and spawn background tasks in `on_start`. A hot swap repeats `on_init`
without effects, loads the state, and runs `on_start`.

What a node must not forget when it crashes belongs on its disk:

    @node.on_init
    def init():
        state.value = disk.read("value", default=0)

    disk.write("value", state.value)  # in a handler
    await disk.sync()  # before it answers

Assertions help to test a node:

    always(new >= value, "the counter never shrinks", new=new, value=value)  # also `unreachable`
    sometimes(len(waiting) > 1, "two requests wait at the same time")  # also `reachable`

`testing.py` has the harness for unit tests, which needs Python 3.11 or later.

The top level of a module runs when the component is built. An `import` inside a function works too, but each node then compiles that
module. The component contains only the modules that the code imports. During the build there is no
node yet: what needs one, such as its disk, belongs in `on_init`. So do random values and the time: at the top
level they are the same on every node, and a node logs a warning with each line that took one. To use a pure-Python package, list it in
`requirements.txt` or install it in the project's `.venv`. Python draws its hash seed at build time, so a set of strings may
have a different order in another build: sort it where the order matters.
"""

from .assertions import always, reachable, sometimes, unreachable
from .body import Body
from .disk import Disk, DiskError, DiskFull, Unreadable, ValueTooLarge, disk
from .errors import ErrorCode, RpcError
from .kv import Kv, lin_kv, lww_kv, seq_kv
from .node import Message, Node, node

__all__ = [
    "Body",
    "Disk",
    "DiskError",
    "DiskFull",
    "ErrorCode",
    "Kv",
    "Message",
    "Node",
    "RpcError",
    "Unreadable",
    "ValueTooLarge",
    "always",
    "disk",
    "lin_kv",
    "lww_kv",
    "node",
    "reachable",
    "seq_kv",
    "sometimes",
    "unreachable",
]
