"""A Prometheus that observes the members of groups. Needs prometheus."""

import json
import urllib.error
import urllib.parse
import urllib.request


def target(member):
    return f"127.0.0.1:{member.metrics_port}"


def metrics(member):
    with urllib.request.urlopen(f"http://{target(member)}/metrics", timeout=60) as reply:
        return reply.read().decode()


class Prometheus:
    """Scrapes `jobs`, which has the members by the name of their job, every `interval` seconds."""

    def __init__(self, machine, jobs, interval=1, rules=()):
        self.port = machine.free_port()
        config = {
            "global": {"scrape_interval": f"{interval}s", "evaluation_interval": f"{interval}s"},
            "rule_files": [str(path) for path in rules],
            "scrape_configs": [
                {"job_name": job, "static_configs": [{"targets": [target(member) for member in members]}]}
                for job, members in jobs.items()
            ],
        }
        path = machine.directory / "prometheus.yml"
        path.write_text(json.dumps(config))
        command = ["prometheus", f"--config.file={path}", f"--web.listen-address=127.0.0.1:{self.port}"]
        machine.start(machine.directory / "prometheus", [*command, "--storage.tsdb.path=data"])

    def query(self, expression):
        """Returns the labels of each series; none while Prometheus starts."""
        url = f"http://127.0.0.1:{self.port}/api/v1/query?" + urllib.parse.urlencode({"query": expression})
        try:
            with urllib.request.urlopen(url, timeout=60) as reply:
                return [series["metric"] for series in json.load(reply)["data"]["result"]]
        except urllib.error.HTTPError as error:
            assert error.code == 503, f"{expression}: {error.read().decode()}"
            return []
        except OSError:
            return []
