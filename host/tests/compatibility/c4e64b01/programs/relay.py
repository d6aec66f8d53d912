"""A unique-ids node that asks its neighbour for each ID. An ID has an argument, a count kept on disk and the time.

It uses no sets and no random numbers, so its history does not depend on the interpreter's hash salt.
"""

import json
import os
import sys
import time


def send(src: str, dest: str, body: dict) -> None:
    print(json.dumps({"src": src, "dest": dest, "body": body}), flush=True)


def next_count() -> int:
    with open("/home/count", "ab") as file:
        file.write(b"x")
        file.flush()
        os.fsync(file.fileno())
    return os.path.getsize("/home/count")


for line in sys.stdin:
    message = json.loads(line)
    node, src, body = message["dest"], message["src"], message["body"]
    if body["type"] == "init":
        send(node, src, {"type": "init_ok", "in_reply_to": body["msg_id"]})
    elif body["type"] == "generate":
        send(node, f"n{(int(node[1]) + 1) % 3}", {"type": "take", "client": src, "request": body["msg_id"]})
    elif body["type"] == "take":
        new_id = f"{sys.argv[1]}-{node}-{next_count()}-{time.time_ns() // 1_000_000}"
        send(node, src, {**body, "type": "taken", "id": new_id})
    else:
        send(node, body["client"], {"type": "generate_ok", "in_reply_to": body["request"], "id": body["id"]})
