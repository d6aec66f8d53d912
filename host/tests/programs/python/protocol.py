"""A node for the unique-ids workload. Each ID also says how often the node's 100 ms timer has fired."""

import json
import random
import uuid

DRAWN_AT_START = random.random()

ticks = 0


def tick():
    global ticks
    ticks += 1


def random_id():
    return f"{DRAWN_AT_START} {uuid.uuid4()}"


def answer(line, new_id=random_id):
    request = json.loads(line)
    body = {"type": request["body"]["type"] + "_ok", "in_reply_to": request["body"]["msg_id"]}
    if body["type"] == "generate_ok":
        body["id"] = [request["dest"], new_id(), ticks]
    print(json.dumps({"src": request["dest"], "dest": request["src"], "body": body}), flush=True)
