"""Judges a round by what the clients saw and what the final primary holds. Times are in seconds."""

import itertools
from dataclasses import dataclass, field
from typing import NamedTuple

# A server that acknowledged nothing for this long may have been the standby in between. No scenario moves back so soon.
TERM_GAP = 1.5


class Write(NamedTuple):
    """An acknowledged row. The server committed it at some time between `sent` and `acknowledged`."""

    row: int
    client: str
    server: str
    sent: float
    acknowledged: float
    # It tells apart the servers of one plane.
    host: str = ""

    def writer(self):
        return f"{self.server} {self.host}".strip()


class Report(NamedTuple):
    """What Biplane says about the loss of one switchover. A bound of 0 means no loss, and None means unknown."""

    bound: float | None
    transactions: int | None


@dataclass
class Round:
    """All that is known about a round."""

    began: float
    ended: float
    # All writes since the lab began, except those that an earlier round has lost.
    writes: list[Write]
    # The rows of the final primary.
    rows: set[int]
    # The longest period whose writes may be lost. 0 allows no loss, and None any.
    max_loss: float | None
    # One for each switchover of the round, or None if Biplane took no part.
    reports: list[Report] | None = None
    # Whether the primary must change, must not change, or may do either.
    moves: bool | None = None
    # Whether every write through the gateway and by DNS must succeed, and the errors of those that did not.
    seamless: bool = False
    failures: list[str] = field(default_factory=list)
    # The longest pause in writes that is allowed.
    max_pause: float | None = None
    # The rows of a restore from the archive, unless there is none or Biplane has said what it lacks.
    restored: set[int] | None = None

    def lost(self):
        return [write for write in self.writes if write.row not in self.rows]

    def own_writes(self):
        return [write for write in self.writes if write.acknowledged >= self.began]


@dataclass
class Verdict:
    lost: int
    span: float
    # The longest time without an acknowledgement, for `gateway`, `dns` and `any` client.
    interruptions: dict[str, float]
    violations: list[str]
    # Whether Biplane held the failover until a person accepted any loss.
    accepted: bool


def span(writes):
    """The time that certainly lies between the first and the last commit. A client's own delays do not lengthen it."""
    return max(0, max(it.sent for it in writes) - min(it.acknowledged for it in writes)) if writes else 0


def terms(writes):
    """Divides the writes into periods in which one server kept acknowledging."""
    found = []
    ordered = sorted(writes, key=lambda it: (it.writer(), it.acknowledged))
    for previous, write in zip([None, *ordered], ordered):
        if not previous or previous.writer() != write.writer() or write.acknowledged - previous.acknowledged > TERM_GAP:
            found.append([])
        found[-1].append(write)
    return found


def two_writers(writes):
    """Describes each pair of terms in which each server certainly committed after the other one."""
    periods = [(term[0].writer(), term[0].acknowledged, max(it.sent for it in term)) for term in terms(writes)]
    for (one, one_first, one_last), (other, other_first, other_last) in itertools.combinations(periods, 2):
        if one != other and one_last > other_first and other_last > one_first:
            overlap = max(0, min(one_last, other_last) - max(one_first, other_first))
            yield f"two writers: {one} and {other} both acknowledged writes for {overlap:.2f} s"


def interruption(writes, began, ended):
    times = sorted([began, ended, *(it.acknowledged for it in writes if began <= it.acknowledged <= ended)])
    return max(later - earlier for earlier, later in itertools.pairwise(times))


def exceeds(lost, limit):
    return bool(lost) and limit is not None and (limit == 0 or span(lost) > limit)


def total(numbers):
    """The sum, or None if a part is unknown."""
    return None if None in numbers else sum(numbers)


def understatements(lost, reports):
    """Describes where Biplane reported less than was lost."""
    bound = total([report.bound for report in reports])
    if exceeds(lost, bound):
        yield f"Biplane reported a bound of {bound:g} s, but {len(lost)} rows of {span(lost):.2f} s are lost"
    counted = sum(report.transactions or 0 for report in reports)
    if counted < len(lost):
        yield f"Biplane counted {counted} lost transactions, but {len(lost)} rows are lost"


def violations(round):
    lost, writes = round.lost(), round.own_writes()
    if exceeds(lost, round.max_loss):
        allowed = f"{round.max_loss:g} s" if round.max_loss else "no loss"
        yield f"{len(lost)} rows of {span(lost):.2f} s are lost; allowed: {allowed}"
    if round.reports is not None:
        yield from understatements(lost, round.reports)
    yield from two_writers(writes)
    moved = len({write.server for write in writes}) > 1
    if round.moves not in (None, moved):
        yield "the primary moved" if moved else "the primary did not move"
    pause = interruption(round.writes, round.began, round.ended)
    if round.max_pause is not None and pause > round.max_pause:
        yield f"writes paused for {pause:.1f} s; allowed: {round.max_pause:g} s"
    if round.restored is not None and (missing := {it.row for it in round.writes} & (round.rows - round.restored)):
        yield f"a restore from the archive lacks {len(missing)} rows, and Biplane does not say so"
    if round.seamless and round.failures:
        yield f"{len(round.failures)} writes failed, the first with: {round.failures[0]}"


def judge(round):
    writers = {name: [it for it in round.writes if it.client == name] for name in ("gateway", "dns")} | {"any": round.writes}
    interruptions = {name: interruption(writes, round.began, round.ended) for name, writes in writers.items() if writes}
    lost = round.lost()
    accepted = round.max_loss is None and round.reports is not None
    return Verdict(len(lost), span(lost), interruptions, list(violations(round)), accepted)
