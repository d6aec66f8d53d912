"""A queue: clients put in values and take them out, and in the end they take out all that is left. Jepsen's `total-queue`.

Wrong is a value that was acknowledged and never came out, one that came out and that nobody put in, and, unless the queue only
promises to deliver at least once, one that came out twice. An operation without an answer may have taken a value with it, so as
many may be missing as there are of these.
"""

from collections import Counter

from glomers import JUDGE, Finding, Refused, Workload, ok, request

EMPTY = 20
"""The error of a queue that has nothing."""


class Queue(Workload):
    operations = {"enqueue": "write", "dequeue": "attempt"}
    options = {"delivery": ("the delivery guarantee: exactly-once or at-least-once", "exactly-once")}
    checks = {"queue": JUDGE}
    final_phase = True

    def start(self, context):
        self.delivery = context.options["delivery"]
        if self.delivery not in ("exactly-once", "at-least-once"):
            raise Refused(f"--option delivery: {self.delivery} is neither exactly-once nor at-least-once")
        self.last = 0
        self.is_empty = {}
        """Which workers have found nothing any more in the final phase."""
        self.refused = set()
        """The workers whose last request in the final phase got an error."""

    def next(self, worker, elapsed_ms, draws):
        return ("enqueue", self.last + 1) if draws.random() < 0.5 else ("dequeue", None)

    def next_final(self, worker, elapsed_ms):
        is_done = self.is_empty.setdefault(worker, False) or elapsed_ms > 30_000
        delay_ms = 100 if worker in self.refused else 0
        self.refused.discard(worker)
        return None if is_done else ("dequeue", None, delay_ms)

    def begin(self, worker, f, value):
        if f == "dequeue":
            return request(type="dequeue")
        self.last = max(self.last, value)
        return request(type="enqueue", value=value)

    def reply(self, worker, f, value, reply):
        return ok(reply["value"] if f == "dequeue" else value)

    def refuse(self, worker, f, value, code, text):
        if worker in self.is_empty:
            self.is_empty[worker] = code == EMPTY
            self.refused.add(worker)

    def judge(self, history):
        ended = [entry for entry in history if entry.kind != "invoke"]
        added = {entry.value: entry for entry in ended if entry.f == "enqueue" and entry.kind == "ok"}
        tried = {entry.value for entry in history if entry.f == "enqueue"}
        taken = [entry for entry in ended if entry.f == "dequeue" and entry.kind == "ok"]
        times = Counter(entry.value for entry in taken)
        for entry in taken:
            if entry.value not in tried:
                yield Finding("a value comes from nowhere", f"nobody put {entry.value} in", [(entry, "came out")])
        if self.delivery == "exactly-once":
            for value in [value for value, count in times.items() if count > 1]:
                both = [(entry, "came out") for entry in taken if entry.value == value]
                yield Finding("a value comes twice", f"{value} came out {len(both)} times", both)
        lost = [entry for value, entry in added.items() if value not in times]
        unknown = sum(entry.f == "dequeue" and entry.kind == "info" for entry in ended)
        if len(lost) > unknown:
            text = f"{len(lost)} acknowledged values were never dequeued; the first is {lost[0].value}"
            yield Finding("a value is lost", text, [(lost[0], "acknowledged")])
