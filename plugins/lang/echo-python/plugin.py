"""echo in Python: sends back what each echo carries."""

from glomers import Message, node

heard = 0


@node.on_init
def init() -> None:
    """Set initial values here. Without this hook, `on_start` would run before `on_load`."""


@node.handler("echo")
async def echo(message: Message) -> dict:
    global heard
    heard += 1
    return {"type": "echo_ok", "echo": message.body["echo"]}


@node.on_inspect
def state() -> dict:
    return {"heard": heard}


@node.on_save(version=1)
def save() -> int:
    return heard


@node.on_load
def load(saved: int) -> None:
    global heard
    heard = saved
