"""The checker of lost writes must fail for each kind of damage."""

import pytest

from .writes import Client, Writer


@pytest.mark.parametrize(
    ("damage", "message"),
    [("LPOP KEY", "lost"), ("RPUSH KEY 0", "repeated"), ("LMOVE KEY KEY LEFT RIGHT", "reordered"), ("RPUSH KEY 2", "refused")],
)
def test_damage_is_found(site, damage, message):
    [node], sentinels = site.group(size=1, sentinels=1)
    writer = Writer(Client.of(sentinels, are_sentinels=True), lists=1)
    assert writer.write() and writer.write()
    node.order("CONFIG SET maxmemory 1")
    assert not writer.write()
    node.order("CONFIG SET maxmemory 0")
    writer.check()
    node.order(damage.replace("KEY", *writer.acknowledged))
    with pytest.raises(AssertionError, match=message):
        writer.check()
