import asyncio
import itertools
import logging
from collections import defaultdict
from dataclasses import dataclass, field

from glomers import node


@dataclass
class State:
    values: set[str] = field(default_factory=set)


class Server:
    def __init__(self):
        self.state = state
        self.counts = {}


state = node.state(State())
lost_count = 0
lost_ids = itertools.count()
lost_seen: set[str] = set()
lost_server = Server()

# glomers:cache
memo = {}
locks = defaultdict(asyncio.Lock)
log = logging.getLogger("mine")
values, index, server, task = state.values, [], Server(), None

node.on_start(lambda: index.extend(values))


@node.handler("generate")
async def generate(_):
    global lost_count, task
    name = f"{node.id}-{len(values)}"
    async with locks[name]:
        lost_count += 1
        lost_seen.add(name)
        lost_server.counts[name] = memo[name] = next(lost_ids)
        task = node.spawn(asyncio.sleep(0))
        log.debug(name)
        values.add(name)
        index.append(name)
    return {"type": "generate_ok", "id": name}
