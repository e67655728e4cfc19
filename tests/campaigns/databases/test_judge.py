"""The judge, on made-up histories. The campaign runs these tests before its first lab."""

import itertools
import unittest

from judge import Report, Round, Write, judge

ROWS = itertools.count()


def steady(server, first, last, client="gateway"):
    """Ten writes a second, each acknowledged after 10 ms."""
    return [Write(next(ROWS), client, server, tenth / 10, tenth / 10 + 0.01) for tenth in range(first * 10, last * 10)]


def verdict(kept, lost=(), max_loss=5, **facts):
    writes = [*kept, *lost]
    return judge(Round(0, max(it.acknowledged for it in writes), writes, {it.row for it in kept}, max_loss, **facts))


class Judge(unittest.TestCase):
    def setUp(self):
        self.failover = steady("east", 0, 2) + steady("west", 12, 15)
        self.lost = steady("east", 2, 5, client="east")

    def assert_only(self, found, words):
        self.assertEqual([words in it for it in found.violations], [True], found.violations)

    def test_loss_within_limit_and_report_passes(self):
        found = verdict(self.failover, self.lost, reports=[Report(3, 30)], moves=True)
        self.assertEqual((found.lost, found.violations), (30, []))
        self.assertAlmostEqual(found.span, 2.89)
        self.assertAlmostEqual(found.interruptions["gateway"], 10.1)
        self.assertAlmostEqual(found.interruptions["any"], 7.1)

    def test_loss_over_the_limit_fails_unless_accepted(self):
        self.assert_only(verdict(self.failover, self.lost, max_loss=2), "allowed: 2 s")
        self.assertEqual(verdict(self.failover, self.lost, max_loss=None).violations, [])

    def test_long_pause_and_incomplete_restore_fail(self):
        self.assert_only(verdict(self.failover, max_pause=10), "paused for 10.1 s")
        self.assert_only(verdict(self.failover, restored={it.row for it in self.failover[2:]}), "lacks 2 rows")

    def test_one_row_is_too_many_if_no_loss_is_allowed(self):
        self.assert_only(verdict(self.failover, self.lost[:1], max_loss=0), "allowed: no loss")

    def test_report_below_the_real_loss_fails(self):
        self.assert_only(verdict(self.failover, self.lost, reports=[Report(2, 30)]), "bound of 2 s")
        self.assert_only(verdict(self.failover, self.lost[:1], reports=[Report(0, 1)]), "bound of 0 s")
        self.assert_only(verdict(self.failover, self.lost, reports=[Report(3, 29)]), "counted 29")
        self.assert_only(verdict(self.failover, self.lost, reports=[Report(None, None)]), "counted 0")

    def test_overlapping_servers_are_two_writers(self):
        self.assert_only(verdict(steady("east", 0, 5) + steady("west", 4, 9)), "two writers")

    def test_one_late_write_of_the_old_primary_is_a_second_writer(self):
        self.assert_only(verdict(self.failover + steady("east", 13, 14)[:1]), "two writers")

    def test_slow_acknowledgement_is_no_second_writer(self):
        slow = Write(next(ROWS), "dns", "east", 1.9, 3.2)
        self.assertEqual(verdict(steady("east", 0, 2) + [slow] + steady("west", 3, 5)).violations, [])

    def test_switch_and_back_has_one_writer(self):
        self.assertEqual(verdict(steady("east", 0, 2) + steady("west", 2, 5) + steady("east", 5, 7)).violations, [])

    def test_unexpected_move_or_failed_write_fails(self):
        self.assert_only(verdict(self.failover, moves=False), "primary moved")
        self.assert_only(verdict(steady("east", 0, 2), moves=True), "did not move")
        self.assert_only(verdict(steady("east", 0, 2), seamless=True, failures=["reset"]), "1 writes failed")
