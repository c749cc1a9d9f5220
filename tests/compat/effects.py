"""Converts replication streams to a canonical form, since the same change can be replicated in several ways."""

# The beginning of an effect that a replica may skip. The key and the command follow.
OPTIONAL = [b"EVAL", b"redis.pcall(unpack(ARGV))", b"1"]
MAX_REDIS_EXPIRY = b"%d" % (2**46 - 1)


def lifetime(words):
    """Reduces the options of a SET or HSETEX to the resulting time to live; the last one counts."""
    if words and words[-1] in (b"NX", b"XX", b"GET", b"FNX", b"FXX"):
        return lifetime(words[:-1])
    return words[-1:] if words[-1:] == [b"KEEPTTL"] else words[-2:]


def trimmed(words):
    """Removes the limit of an XADD or XTRIM that can be expressed in several ways: the id may be that of any
    entry up to the first remaining one."""
    words = [w.upper() if w.upper() in (b"MAXLEN", b"MINID", b"LIMIT") else w for w in words if w != b"="]
    if b"MINID" in words:
        at = words.index(b"MINID") + 1
        words[at] = b"..."
    if b"LIMIT" in words:
        # The limit has been applied: the length states how much was trimmed.
        at = words.index(b"LIMIT")
        del words[at:at + 2]
    return words


# Converts changes that have several equivalent forms.
def canonical(entries):
    flat = []
    for e in entries:
        name = e[0]
        if name in (b"MULTI", b"EXEC"):
            continue
        if e[:3] == OPTIONAL and e[4] == b"HPEXPIREAT" and flat and flat[-1][1] == e[5] and MAX_REDIS_EXPIRY in flat[-1][2:4]:
            # Tanist logs the latest time that Redis accepts, and then the real one for replicas that accept it.
            flat[-1][flat[-1].index(MAX_REDIS_EXPIRY, 2)] = e[6]
            continue
        if name == b"PEXPIREAT":
            e = e[:3]
        elif name == b"GETSET":
            e = [b"SET"] + e[1:3]
        elif name == b"SET" and len(e) > 3:
            words = [w.upper() for w in e[3:]]
            if b"IFEQ" in words:
                at = words.index(b"IFEQ")
                words = words[:at] + words[at + 2:]
            e = e[:3] + lifetime(words)
        elif name == b"MSETEX":
            end = 2 + 2 * int(e[1])
            rest = lifetime([w.upper() for w in e[end:]])
            flat += [[b"SET", e[i], e[i + 1]] + rest for i in range(2, end, 2)]
            continue
        elif name == b"MSET":
            flat += [[b"SET", e[i], e[i + 1]] for i in range(1, len(e), 2)]
            continue
        elif name == b"SORT":
            upper = [w.upper() for w in e]
            e = [b"DEL", e[len(e) - 1 - upper[::-1].index(b"STORE") + 1]]
        elif name == b"HSETEX" and e[2].upper() == b"FIELDS":
            # A single field: either the original command or the resulting value.
            e = [b"HSET", e[1]] + (e[4:] if len(e) > 6 else e[4:5])
        elif name == b"HSETEX":
            at = [w.upper() for w in e].index(b"FIELDS", 2)
            e = e[:2] + lifetime([w.upper() for w in e[2:at]]) + [b"FIELDS"] + e[at + 1:]
        elif name in (b"HSETNX", b"HINCRBY") or name == b"HSET" and len(e) == 4:
            # Either the original command or the resulting field.
            e = [b"HSET"] + e[1:3]
        elif name in (b"XADD", b"XTRIM"):
            e = trimmed(e)
        elif name == b"LMOVE":
            e = e[:3] + [w.upper() for w in e[3:]]
        elif name in (b"HPEXPIREAT", b"HPERSIST"):
            # Fields that do not fulfil the condition may be included, together with the condition.
            e = e[:3] if name == b"HPEXPIREAT" else e[:2]
        elif name in (b"HGETDEL", b"HDEL"):
            # Fields that do not exist may be included.
            e = [b"HDEL", e[1]]
        flat.append(e)
    return [e for i, e in enumerate(flat) if not replaced(e, flat[i + 1:])]


def replaced(entry, later):
    """Returns whether the entry deletes a key that a later SET creates again without keeping anything, or sets the
    time that the next entry removes. A server may log or omit either."""
    if entry[0] == b"HPEXPIREAT" and entry[2] == MAX_REDIS_EXPIRY:
        return later[:1] == [[b"HPERSIST", entry[1]]]
    if entry[0] not in (b"DEL", b"UNLINK") or len(entry) != 2:
        return False
    for e in later:
        if entry[1] in e[1:]:
            return e[:2] == [b"SET", entry[1]] and b"KEEPTTL" not in e[3:]
    return False


def without_own(words, ours, theirs):
    """Removes effects that Tanist replicates and Valkey does not (docs/reference/compatibility.md): created consumers,
    and entries delivered again."""
    name = words[0].upper()
    if name in ("HINCRBY", "HINCRBYFLOAT") and any(e[0] == b"HSETEX" for e in theirs) and ours[-1][0] == b"HPEXPIREAT":
        # Tanist logs the value and the time separately.
        return theirs if theirs[-1][-2] == ours[-2][2] else ours
    if name not in ("XREADGROUP", "XCLAIM", "XAUTOCLAIM"):
        return ours

    def own(e):
        made = e[:2] == [b"XGROUP", b"CREATECONSUMER"]
        again = name == "XREADGROUP" and e[0] == b"XCLAIM" and e[e.index(b"RETRYCOUNT") + 1] != b"1"
        return (made or again) and not any(agree([e], [t]) for t in theirs)

    return [e for e in ours if not own(e)]


def near(a, b):
    """Returns whether they are equal, or numbers that differ only by the time between two clock readings."""
    if a == b:
        return True
    try:
        x, y = int(a.lstrip(b":")), int(b.lstrip(b":"))
    except ValueError:
        return False
    return abs(x - y) <= 150 and x > 0 and y > 0


def agree(ours, theirs):
    """Returns whether two canonical lists of effects are equivalent."""
    return len(ours) == len(theirs) and all(
        len(x) == len(y) and all(equal(x[0], p, q) for p, q in zip(x, y)) for x, y in zip(ours, theirs))


def equal(name, a, b):
    """Compares a score, which may be written with more digits than a double has, or a time: numbers above
    10^9."""
    try:
        moments = min(int(a), int(b)) > 10**9 if a.isdigit() and b.isdigit() else False
        return a == b or moments and near(a, b) or name == b"ZADD" and float(a) == float(b)
    except ValueError:
        return False
