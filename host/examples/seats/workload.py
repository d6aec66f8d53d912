from random import Random
from typing import ClassVar

from glomers import JUDGE, Entry, Finding, Step, Workload, ok, request


class Sales(Workload):
    operations: ClassVar = {"sell": "attempt"}
    checks: ClassVar = {"sales": JUDGE}

    def next(self, worker: int, elapsed_ms: int, draws: Random) -> tuple[str, dict]:
        return "sell", {"seat": elapsed_ms // 200 + draws.randrange(20), "buyer": draws.choice("abcd")}

    def begin(self, worker: int, f: str, value: dict) -> Step:
        return request(type="sell", **value)

    def reply(self, worker: int, f: str, value: dict, reply: dict) -> Step:
        return ok(value)

    def judge(self, history: list[Entry]) -> list[Finding]:
        first: dict[int, Entry] = {}
        for sale in (entry for entry in history if entry.kind == "ok"):
            earlier = first.setdefault(sale.value["seat"], sale)
            if earlier.value != sale.value:
                return [Finding("a seat is sold twice", str(sale.value), [(earlier, "sold"), (sale, "sold")])]
        return []
