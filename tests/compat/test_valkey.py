"""Sends the same random commands to Tanist and to Valkey 9.1. `--count` changes the number of commands or steps."""

import pytest

from . import counters, data_types, differential, scripts, settings, tracking

pytestmark = pytest.mark.site(lines=('save ""', "enable-debug-command yes"))


@pytest.fixture
def ports(site, valkey):
    return [site.node("reported-redis-version 7.2.4").port, site.node(command=[valkey]).port]


def flags(names):
    return {name: True for name in names.split("+") if name != "resp2"}


@pytest.mark.parametrize(("variant", "count"), [("resp2", 20000), ("resp3", 20000), ("effects", 10000), ("notifications", 10000)])
def test_replies(ports, seed, options, variant, count):
    differential.compare(ports, seed, options.count or count, **flags(variant))


def test_users(ports, seed, options):
    differential.compare_users(ports, seed, options.count or 5000)


@pytest.mark.parametrize(
    ("name", "variant", "count"),
    [(name, variant, 5000) for variant in ("effects", "resp3") for name in data_types.TYPES]
    + [("list", "encodings+payloads", 2000), ("zset", "encodings", 2000)],
)
def test_data_type(ports, seed, options, name, variant, count):
    data_types.compare_type(ports, seed, options.count or count, name, **flags(variant))


def test_scripts(ports, seed, options):
    scripts.compare_scripts(ports, seed, options.count or 1000)


def test_tracking(ports, seed, options):
    play = tracking.Play(seed, ports)
    for _ in range(options.count or 1000):
        play.step()


def test_tracking_with_a_small_table(ports, seed):
    tracking.small_table(ports, seed)


@pytest.mark.parametrize("kind", [counters.Play, settings.Play], ids=["counters", "settings"])
def test_steps(site, valkey, seed, options, kind):
    play = kind(seed, [settings.Server(site, [site.program, "server"]), settings.Server(site, [valkey])])
    for _ in range(options.count or 1000):
        play.step()
