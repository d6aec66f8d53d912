"""Serves `unique-ids` with the hashes of tuples, which process model 4 changed. Integers have no hash salt."""

import json
import sys

for count, line in enumerate(sys.stdin):
    request = json.loads(line)
    node, body = request["dest"], request["body"]
    reply = {"type": f"{body['type']}_ok", "in_reply_to": body["msg_id"]}
    if body["type"] == "generate":
        reply["id"] = f"{node} {hash((count, 1))}"
    print(json.dumps({"src": node, "dest": request["src"], "body": reply}), flush=True)
