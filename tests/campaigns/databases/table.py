"""Prints the results within 80 columns."""

import os
import statistics
import textwrap
from typing import NamedTuple

from judge import Verdict

WAYS = ["gateway", "dns", "any"]
LEGEND = """
lost, span: the most rows that a round lost, and the seconds that they cover.
gateway, dns, any: the longest time without a write by that client, in seconds:
median (maximum) of the rounds.
held: there was no guarantee, so the failover waited for `--accept-loss any`."""


class Result(NamedTuple):
    """A round has a verdict, or else the error that ended its lab."""

    engine: str
    scenario: str
    verdict: Verdict | None
    error: str | None

    def complaints(self):
        return self.verdict.violations if self.verdict else [self.error]


def line(result):
    text = f"{result.engine} {result.scenario}:"
    if verdict := result.verdict:
        text += f" lost {verdict.lost}, gateway {verdict.interruptions['gateway']:.1f} s, load {os.getloadavg()[0]:.0f}"
    return "\n".join([text, *(textwrap.indent(f"FAILED: {it}", "  ") for it in result.complaints())])


def columns(name, rounds, failed, lost, span, times):
    return f"{name:<24}{rounds:>4}{failed:>5}{lost:>5}{span:>5}" + "".join(f"{it:>12}" for it in times)


def row(name, results):
    verdicts = [result.verdict for result in results if result.verdict]
    times = [[it.interruptions[way] for it in verdicts if way in it.interruptions] for way in WAYS]
    return columns(
        name,
        len(results),
        sum(bool(result.complaints()) for result in results),
        max((it.lost for it in verdicts), default="-"),
        f"{max(it.span for it in verdicts):.1f}" if verdicts else "-",
        [f"{statistics.median(it):.1f} ({max(it):.1f})" if it else "-" for it in times],
    )


def summary(results):
    lines = []
    for engine in dict.fromkeys(result.engine for result in results):
        own = [result for result in results if result.engine == engine]
        lines += ["", columns(engine, "runs", "fail", "lost", "span", WAYS)]
        lines += [row(name, [it for it in own if it.scenario == name]) for name in sorted({it.scenario for it in own})]
    failed = sum(bool(result.complaints()) for result in results)
    return "\n".join([*lines, LEGEND, "", f"{failed} of {len(results)} rounds failed"])
