"""{{name}}: a workload, which generates client operations and checks their results."""

from glomers import JUDGE, Finding, Workload, ok, request


class Echoes(Workload):
    operations = {"echo": "write"}
    checks = {"echoes": JUDGE}

    # Returns the next operation for an idle worker. Take random values from `draws`, so that runs can be replayed.
    def next(self, worker, elapsed_ms, draws):
        return "echo", draws.randrange(128)

    def begin(self, worker, f, value):
        return request(type="echo", echo=value)

    def reply(self, worker, f, value, reply):
        return ok(reply["echo"])

    def judge(self, history):
        for entry in history:
            if entry.kind == "ok" and entry.value != history[entry.invoked].value:
                yield Finding("an echo is wrong", f"the reply was {entry.value}", [(entry, "replied")])
