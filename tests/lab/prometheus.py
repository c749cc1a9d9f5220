"""A Prometheus that observes the members of groups. Needs prometheus."""

import json
import urllib.error
import urllib.parse
import urllib.request


class Prometheus:
    """Scrapes `jobs`, which has the members by the name of their job, every `interval` seconds."""

    def __init__(self, site, jobs, interval=1, rules=()):
        self.port = site.free_port()
        config = {
            "global": {"scrape_interval": f"{interval}s", "evaluation_interval": f"{interval}s"},
            "rule_files": [str(path) for path in rules],
            "scrape_configs": [
                {"job_name": job, "static_configs": [{"targets": [f"{member.host}:{member.metrics_port}" for member in members]}]}
                for job, members in jobs.items()
            ],
        }
        path = site.directory / "prometheus.yml"
        path.write_text(json.dumps(config))
        command = ["prometheus", f"--config.file={path}", f"--web.listen-address=127.0.0.1:{self.port}"]
        site.start("prometheus", [*command, "--storage.tsdb.path=data"])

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
