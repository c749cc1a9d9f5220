"""The expectations that decide the exit status. None depends on speed. Of direct clients, duplicates and exceptions are only counted."""

import collections

Promise = collections.namedtuple("Promise", "text applies holds")


def recovers(one):
    return one.state == "recovered"


def lacks_majority(one):
    return one.fault in ("cut", "minority")


def can_rejoin_majority(one):
    """A node of a cluster keeps its subscribers while it is cut off."""
    return lacks_majority(one) and not (one.application.endswith("pubsub") and (one.path, one.fault) == ("cluster", "cut"))


def uses_proxy(one):
    return one.path.startswith("proxy")


def is_hidden(one):
    """Without a majority, the pause reaches the default timeouts of the libraries."""
    return uses_proxy(one) and one.fault != "minority"


def is_undisturbed(one):
    return not (one.exceptions or one.duplicates or one.missing)


def named(*applications):
    return lambda one: one.application in applications


def has_planned_worker(one):
    return one.fault == "switchover" and one.application in ("celery", "sidekiq")


def has_helpful_settings(one):
    """The manual names this exception."""
    return one.application != "redis-py-pubsub"


PROMISES = [
    Promise("no acknowledged push is lost", lambda one: True, lambda one: not one.lost),
    Promise("EVALSHA finds its script", named("redis-py-evalsha"), lambda one: "NOSCRIPT" not in one.refusals),
    Promise("scans skip nothing", named("redis-py-scan"), lambda one: not any(one.skipped.values())),
    Promise("scripts and scans continue", named("redis-py-evalsha", "redis-py-scan"), recovers),
    Promise("no application sees NOQUORUM", lacks_majority, lambda one: "NOQUORUM" not in one.refusals),
    Promise("applications survive a primary without its majority", can_rejoin_majority, recovers),
    Promise("a planned switchover loses no job", has_planned_worker, lambda one: not one.missing),
    Promise("no client of the proxy sees READONLY", uses_proxy, lambda one: "READONLY" not in one.refusals),
    Promise("clients of the proxy recover", uses_proxy, recovers),
    Promise("clients of the proxy notice nothing but the pause", is_hidden, is_undisturbed),
]
TUNED = Promise("the settings of the manual end the stall", has_helpful_settings, recovers)


def broken(outcome, is_tuned):
    promises = [*PROMISES, TUNED] if is_tuned else PROMISES
    return [promise for promise in promises if promise.applies(outcome) and not promise.holds(outcome)]


def is_undecided(outcome, is_tuned):
    """Returns whether the application has only failed to recover so far, and so might pass with more time."""
    return outcome.state != "dead" and {promise.holds for promise in broken(outcome, is_tuned)} == {recovers}
