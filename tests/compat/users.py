"""Random commands for users and their permissions."""
import re

from tests.lab.resp import content, text


def without_obsolete_rules(reply):
    """Converts a reply of Valkey 9.1.0 to ACL LIST or ACL GETUSER to that of 9.1.2, which omits two implicit rules."""
    if isinstance(reply, list):
        kept = [without_obsolete_rules(item) for item in reply[1:] if item != b"$16\r\nsanitize-payload\r\n"]
        return [reply[0] if len(kept) == len(reply) - 1 else reply[0][:1] + b"%d" % len(kept), *kept]
    if b"\r\nuser " not in reply:
        return reply
    rules = content(reply).replace(b" sanitize-payload ", b" ").replace(b" alldbs ", b" ")
    # Neither server would load these patterns as Valkey lists them.
    rules = re.sub(rb"([ (])~\* (?=[~%])", rb"\1%RW~* ", rules)
    return b"$%d\r\n%s\r\n" % (len(rules), rules)


class Users:
    """Generates commands for users and permissions, using only commands that both servers know."""

    NAMES = ["t", "u", "default2"]
    PATTERNS = ["a", "b", "k*", "*", "[ab]", "", "a b"]

    def __init__(self, rng, links):
        self.rng = rng
        known = [{text(w).lower() for w in link.ask("COMMAND", "LIST")[1:]} for link in links]
        listed = [{text(w) for w in link.ask("ACL", "CAT")[1:]} for link in links]
        self.categories = sorted(listed[0] & listed[1])
        both = sorted(known[0] & known[1])
        subs = [{text(w).lower() for w in link.ask("COMMAND", "LIST", "FILTERBY", "PATTERN", "*|*")[1:]} for link in links]
        self.commands = both + sorted(subs[0] & subs[1])
        # Valkey 9.1.0 does not check all databases of these commands, which later versions have corrected.
        faulty = ["move", "copy"] if "valkey_version:9.1.0" in text(links[1].ask("INFO", "server")) else []
        # These have the options of Valkey 9.2, so they accept more arguments.
        extended = ["exec", "move", "sismember"] if "valkey_version:9.1." in text(links[1].ask("INFO", "server")) else []
        # Valkey checks no key of a PFMERGE without sources.
        self.dry_runs = [name for name in self.commands if name not in [*faulty, *extended, "pfmerge"]]

    def rule(self, in_selector=False):
        r = self.rng
        pick = r.choice
        pattern = lambda: pick(self.PATTERNS)
        command = lambda: pick(self.commands)
        rules = [
            lambda: pick("+-") + command(), lambda: pick("+-") + command(), lambda: pick("+-") + command(),
            lambda: pick("+-") + "@" + pick(self.categories), lambda: pick(["+@all", "-@all", "allcommands", "nocommands"]),
            lambda: "+" + command() + "|" + pick(["x", "id", "1", ""]), lambda: "-" + command() + "|x",
            lambda: "~" + pattern(), lambda: "%" + pick(["R", "W", "RW", "wr", "X", ""]) + "~" + pattern(),
            lambda: "&" + pattern(), lambda: pick(["allkeys", "resetkeys", "allchannels", "resetchannels", "~*", "&*"]),
            lambda: "db=" + pick(["0", "1", "0,1", "1,0", "15", "16", "x", "-1", "", "0,", "+1", "99999999999"]),
            lambda: pick(["alldbs", "resetdbs", "ALLDBS", "DB=1"]), lambda: pick(["+nonsense", "-@nonsense", "what", "", "+", "%"]),
        ]
        own = [
            lambda: pick(["on", "off", "nopass", "resetpass", "reset", "clearselectors", "sanitize-payload"]),
            lambda: pick("><") + pick(["pw", "other"]), lambda: pick("#!") + pick(["a" * 64, "A" * 64, "b" * 63, "b" * 64]),
            lambda: "(" + " ".join(self.rule(True) for _ in range(r.randint(0, 4))) + ")",
            lambda: "(" + self.rule(True), lambda: self.rule(True) + ")",
        ]
        return pick(rules if in_selector or r.random() < 0.6 else own)()

    def command(self):
        r = self.rng
        name = lambda: r.choice(self.NAMES)
        kind = r.random()
        if kind < 0.45:
            return ["ACL", "SETUSER", name()] + [self.rule() for _ in range(r.choice([0, 1, 1, 1, 2, 3]))]
        if kind < 0.85:
            wanted = r.choice(self.dry_runs)
            words = wanted.split("|") + [r.choice(["a", "b", "k1", "0", "1", "99", "x", "DB", "GET"])
                                         for _ in range(r.randint(0, 4))]
            return ["ACL", "DRYRUN", name()] + words
        return r.choice([["ACL", "LIST"], ["ACL", "USERS"], ["ACL", "GETUSER", name()], ["ACL", "DELUSER", name()],
                         ["SELECT", r.choice("01")], ["ACL", "WHOAMI"]])
