"""Reads Biplane's JSON. No other file knows the names of its fields."""

from judge import Report

GROUP = "orders"


def seconds(limit):
    """Converts `"none"` to 0 and `{"at_most_ms": N}` to seconds. An absent limit stays None."""
    if limit is None:
        return None
    return 0 if limit == "none" else limit["at_most_ms"] / 1000


class Status:
    """The database's group in `biplane status --json`."""

    def __init__(self, status):
        group = next(group for group in status["groups"] if group["name"] == GROUP)
        self.database = group.get("database") or {}
        self.plane = group["plane"]
        self.switchover = group.get("switchover")
        self.drill = group.get("drill")
        self.adopted = self.database.get("adopted", False)
        self.max_loss = seconds(self.database.get("max_loss"))
        self.guarantee = seconds(self.database.get("guarantee"))
        self.absent_controllers = [it["name"] for it in status["members"] if it["role"] not in ("leader", "follower")]
        planes = [plane for service in group["services"] for plane in service["planes"].values()]
        self.health_reports = [report for plane in planes for report in plane["reports"].values()]

    def server(self, plane):
        return self.database.get("servers", {}).get(plane, {})

    def role(self, plane):
        return self.server(plane).get("role")

    def streams(self, plane):
        return self.role(plane) == "standby" and self.server(plane).get("streaming", False)

    def concerns(self, plane):
        """The kinds of the problems that a plane's agent has found."""
        return [concern["kind"] for concern in self.server(plane).get("concerns", [])]

    def saved_fork(self, plane):
        """The path at which a forked server has saved its transactions."""
        return (self.server(plane).get("fork") or {}).get("saved")


def reports(switchovers):
    """What each switchover's record says about lost data, by its id. One that changed no route has lost nothing."""
    return {
        record["id"]: Report(seconds(data.get("bound")), data.get("transactions"))
        for record in switchovers
        if record.get("epoch")
        for data in [record.get("data") or {}]
    }
