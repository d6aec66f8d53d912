"""See large_states.rs."""

from glomers import node

state = {"map": {}}
node.on_save(version=1)(lambda: state)
node.on_load(lambda saved: state.update(saved))


@node.handler("grow")
async def grow(_):
    entries = state["map"]
    for index in range(len(entries), len(entries) + 8192):
        entries[f"{index:010}"] = f"{index:0112}"
    return {"type": "grow_ok", "entries": len(entries)}
