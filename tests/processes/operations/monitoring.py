"""Tests the monitoring of three real nodes: the `quorate health` command, the metrics, the status page and the log.

    monitoring.py PROGRAM quick              one fault; ctest runs this
    monitoring.py PROGRAM faults             injects ten faults and measures how soon each is reported
    monitoring.py PROGRAM survey             faults that are detected only by querying each broker
    monitoring.py PROGRAM prometheus         runs promtool, and runs the shipped queries on a real Prometheus
    monitoring.py PROGRAM page DIRECTORY     the page in headless Chromium; the screenshots go to DIRECTORY

The last two modes need Debian's packages prometheus and chromium.
"""

import json
import re
import shutil
import signal
import subprocess
import sys
import threading
import time
import urllib.error
import urllib.parse
import urllib.request
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

import yaml
from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition
from nodes import IDS, TIMEOUT_S, Nodes, free_ports, require, three_nodes, wait_until

ROOT = Path(__file__).resolve().parents[3]
MONITORING = ROOT / "cmake/packaging/monitoring"
MARKUP = '<img src=x onerror="document.body.remove()">\n</script>'
SETTINGS = {"quorate.http.listener": "127.0.0.1:0", "offsets.topic.num.partitions": 6,
            "group.initial.rebalance.delay.ms": 0}


def get(url: str) -> tuple[int, str]:
    try:
        with urllib.request.urlopen(url, timeout=TIMEOUT_S) as response:
            return response.status, response.read().decode()
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode()


def address(nodes: Nodes, node: int) -> str:
    return re.findall(r"status page and metrics on (\S+)", nodes.log(node))[-1]


def metrics(nodes: Nodes, node: int) -> str:
    return get(f"http://{address(nodes, node)}/metrics")[1]


def total(nodes: Nodes, series: str) -> float:
    """Sums the metric samples whose lines begin with `series`, over all running nodes."""
    lines = [line for node in nodes.processes for line in metrics(nodes, node).splitlines()]
    return sum(float(line.rpartition(" ")[2]) for line in lines if line.startswith(series))


def status(nodes: Nodes, node: int) -> dict:
    return json.loads(get(f"http://{address(nodes, node)}/status.json")[1])


def health(nodes: Nodes, *flags: object) -> subprocess.CompletedProcess[str]:
    command = [nodes.program, "health", "--bootstrap-server", nodes.servers, *map(str, flags)]
    return subprocess.run(command, capture_output=True, text=True, timeout=2 * TIMEOUT_S, check=False)


def await_health(nodes: Nodes) -> None:
    nodes.wait_until_healthy()
    result = health(nodes, "--wait", int(TIMEOUT_S))
    require(result.returncode == 0, f"the cluster isn't healthy: {result.stdout}")


def produce(nodes: Nodes, topic: str, count: int, size: int = 100) -> None:
    producer = Producer({"bootstrap.servers": nodes.servers, "message.max.bytes": 1 << 24, "log_level": 0})
    for i in range(count):
        producer.produce(topic, bytes(size), partition=i % 3)
    require(producer.flush(TIMEOUT_S) == 0, "the producer timed out with undelivered records")


def commit(nodes: Nodes, group: str, topic: str, offset: int) -> None:
    consumer = Consumer({"bootstrap.servers": nodes.servers, "group.id": group, "enable.auto.commit": False})
    offsets = [TopicPartition(topic, partition, offset) for partition in range(3)]

    def is_committed() -> bool:
        """Returns whether a commit succeeds. It may fail while a new coordinator is still loading."""
        try:
            return not any(each.error for each in consumer.commit(offsets=offsets, asynchronous=False))
        except KafkaException as error:
            print(error, file=sys.stderr)
            return False

    wait_until("the offsets are committed", is_committed)
    consumer.close()


def start_with_data(nodes: Nodes) -> None:
    nodes.format(*IDS)
    nodes.start(*IDS)
    nodes.wait_until_healthy()
    nodes.create_topic("orders", 6)
    produce(nodes, "orders", 30)
    commit(nodes, "billing", "orders", 4)


def expect(nodes: Nodes, kind: str, inject: Callable[[], object], fault: str) -> None:
    """Injects a fault and measures how soon `quorate health`, the metrics, the status page and the log report it.

    The fault must leave node 1 running, because the metrics and the page are read from that node."""
    offsets = {node: len((nodes.folder / f"node-{node}.log").read_bytes()) for node in IDS}
    began = time.monotonic()
    inject()

    def health_names_it() -> bool:
        result = health(nodes, "--output", "json")
        return result.returncode == 1 and kind in [each["kind"] for each in json.loads(result.stdout)["problems"]]

    views = {
        "health": health_names_it,
        "metric": lambda: bool(re.search(rf'quorate_health_problems{{kind="{kind}"}} [1-9]', metrics(nodes, 1))),
        "page": lambda: kind in [problem["kind"] for problem in status(nodes, 1)["problems"]],
        "log": lambda: any(f"event=problem kind={kind} " in nodes.log(node, offsets[node]) for node in IDS),
    }
    seconds = {}

    def watch(view: str) -> None:
        wait_until(f"the {view} view reports {kind}", views[view], 60)
        seconds[view] = time.monotonic() - began

    threads = [threading.Thread(target=watch, args=(view,)) for view in views]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    require(len(seconds) == len(views), f"{fault}: only the views {list(seconds)} reported {kind}")
    print(f"{fault}: {kind} after", ", ".join(f"{seconds[view]:.1f} s ({view})" for view in views), flush=True)


def quick(nodes: Nodes) -> None:
    start_with_data(nodes)
    await_health(nodes)
    require(all(get(f"http://{address(nodes, 1)}/health/{probe}")[0] == 200 for probe in ("live", "ready")),
            "a healthy node fails its liveness or readiness probe")
    require(total(nodes, "quorate_produced_records_total") == 30, "produced records are miscounted")
    # "billing" has committed offset 4 in three partitions of 10 records each, so its lag is 3 * 6 = 18.
    wait_until("the lag metrics of all nodes add up to 18",
               lambda: total(nodes, 'quorate_group_lag_records{group="billing",topic="orders"}') == 18)
    wait_until("the page shows the lag", lambda: [row["lag"] for row in status(nodes, 1)["groups"]["rows"]] == [18])
    for histogram in ("request", "journal_flush", "quorum_commit", "quorum_append"):
        series = f"quorate_{histogram}_duration_seconds_count"
        wait_until(f"the {histogram} histogram has samples", lambda series=series: total(nodes, series) > 0)

    nodes.tool("configs", "--alter", "--topic", "orders", "--add-config", "max.message.bytes=1000")
    wait_until("a large record is refused", lambda: produce(nodes, "orders", 1, 2000) or total(
        nodes, 'quorate_produce_errors_total{error="MESSAGE_TOO_LARGE"}') > 0)
    member = Consumer({"bootstrap.servers": nodes.servers, "group.id": "mailers"})
    member.subscribe(["orders"])
    wait_until("the member has joined", lambda: member.poll(0.05) is not None or bool(member.assignment()))
    member.close()
    manual = (ROOT / "docs/manual/metrics.md").read_text()
    for name in {name for node in IDS for name in re.findall(r"# TYPE quorate_(\S+)", metrics(nodes, node))}:
        require(f"`{name}`" in manual, f"the manual lacks the metric quorate_{name}")

    nodes.tool("topics", "--create", "--topic", "sole", "--replica-assignment", 3)
    nodes.kill(3)
    wait_until("`quorate health` reports broker 3 as fenced",
               lambda: "broker_fenced: broker 3 " in health(nodes).stdout)
    require(health(nodes).returncode == 1, "`quorate health` doesn't exit with 1 although a broker is fenced")
    wait_until("the page reports sole-0 as a problem", lambda: "sole-0" in str(status(nodes, 1)["problems"]))
    for line in (r'topic_created topic=orders partitions=6 .* principal="User:ANONYMOUS" client=.* address=\S+',
                 r'config_changed topic=orders changes="max.message.bytes=1000" principal=',
                 r'produce_refused error=MESSAGE_TOO_LARGE batches=1 topic="orders"',
                 r'rebalance group="mailers" reason="a member joined"',
                 r"fencing broker=3 state=fenced",
                 r"partitions_changed partitions=\d+ new_leaders=[1-9]\d* isr_shrinks=[1-9]",
                 r"leaders_lost partitions=1 first=sole-0"):
        wait_until(f"a node's log matches {line}",
                   lambda line=line: any(re.search(line, nodes.log(node)) for node in IDS))
    nodes.kill(2)
    wait_until("node 1 reports that it isn't ready", lambda: get(f"http://{address(nodes, 1)}/health/ready")[0] == 503)
    require(get(f"http://{address(nodes, 1)}/health/live")[0] == 200,
            "a running node fails its liveness probe when the quorum is lost")


def faults(nodes: Nodes) -> None:
    def restart(node: int, **settings: object) -> None:
        nodes.stop(node)
        nodes.settings[node] = SETTINGS | {key.replace("_", "."): value for key, value in settings.items()}
        nodes.start(node)

    def heal(*stopped: int) -> None:
        nodes.start(*stopped)
        await_health(nodes)

        def all_ended(node: int) -> bool:
            return all(log.rfind(f"problem_ended kind={kind}") > log.rfind(f"problem kind={kind}") or
                       log.rfind("controller_renounced") > log.rfind(f"problem kind={kind}")
                       for log in [nodes.log(node, nodes.log_offsets[node])]
                       for kind in set(re.findall(r"event=problem kind=(\w+)", log)))

        wait_until("the logs say that the problems have ended", lambda: all(map(all_ended, IDS)))

    for node in IDS:
        nodes.settings[node]["offsets.topic.replication.factor"] = 1
    nodes.format(*IDS)
    nodes.start(*IDS)
    nodes.wait_until_healthy()
    nodes.create_topic("orders", 6)
    require(not nodes.any_log_has("WARN"), "a node logs a warning during a normal start")
    expect(nodes, "internal_topic_replicas", lambda: commit(nodes, "billing", "orders", 0),
           "the offsets topic is created with only one replica")
    for node in IDS:
        restart(node)
        nodes.wait_until_healthy()
    heal()

    expect(nodes, "broker_fenced", lambda: nodes.kill(3), "a node is killed")
    heal(3)
    expect(nodes, "voter_lost", lambda: nodes.processes[2].send_signal(signal.SIGSTOP), "a node hangs")
    nodes.processes[2].send_signal(signal.SIGCONT)
    heal()
    expect(nodes, "under_replicated", lambda: nodes.stop(3), "a node is stopped and stays down")
    heal(3)
    nodes.tool("topics", "--create", "--topic", "sole", "--replica-assignment", 2)
    expect(nodes, "partitions_offline", lambda: nodes.kill(2), "a sole replica dies")
    heal(2)
    nodes.tool("topics", "--delete", "--topic", "sole")
    nodes.tool("topics", "--create", "--topic", "strict", "--replica-assignment", "1:3", "--config",
               "min.insync.replicas=2")
    expect(nodes, "under_min_isr", lambda: nodes.kill(3), "one of two needed replicas dies")
    heal(3)
    expect(nodes, "no_quorum", lambda: nodes.kill(2, 3), "two nodes are killed")
    heal(2, 3)
    # Reserving most of the free space makes the node behave as if its disk were small.
    disk = shutil.disk_usage(nodes.folder)
    expect(nodes, "disk_low", lambda: restart(2, quorate_data_reserve_bytes=disk.free - disk.total // 40),
           "a disk is nearly full")
    expect(nodes, "disk_full", lambda: restart(2, quorate_data_reserve_bytes=disk.total), "a disk is full")
    restart(2)
    heal()
    expect(nodes, "broker_fenced", lambda: (shutil.rmtree(nodes.data(3)), produce(nodes, "orders", 3)),
           "a data directory is removed")


def survey(nodes: Nodes) -> None:
    def await_problem(text: str) -> None:
        wait_until(f"health says: {text}", lambda: text in health(nodes).stdout)
        wait_until(f"the page says: {text}", lambda: text in str(status(nodes, 1)["problems"]))

    nodes.format(*IDS)
    nodes.start(*IDS)
    nodes.wait_until_healthy()
    # The test later rolls broker 4's data directory back to an old copy. The quorum would refuse a broker whose
    # metadata log was rolled back too, so broker 4 keeps that log in a separate directory.
    # add_broker gives the new broker a copy of node 1's settings, so the test changes them temporarily.
    nodes.settings[1]["metadata.log.dir"] = nodes.folder / "metadata-4"
    nodes.add_broker(4)
    del nodes.settings[1]["metadata.log.dir"]
    nodes.tool("health", "--wait", 60)
    nodes.tool("topics", "--create", "--topic", "restored", "--replica-assignment", "4:3,4:3,4:3")
    produce(nodes, "restored", 3)
    nodes.processes[4].send_signal(signal.SIGSTOP)
    shutil.copytree(nodes.data(4), nodes.folder / "copy")
    first = status(nodes, 1)
    nodes.processes[4].send_signal(signal.SIGCONT)
    require("unknown" not in str(first["quorum"]) and all(each["disks"] for each in first["brokers"][:3]),
            f"while broker 4 hangs, the status page lacks data about the other nodes: {first}")

    nodes.tool("health", "--wait", 60)
    for _ in range(2):  # the second write carries the first write's high watermark to the follower
        produce(nodes, "restored", 3)
    nodes.stop(3, 4)
    shutil.rmtree(nodes.data(4))
    (nodes.folder / "copy").rename(nodes.data(4))
    nodes.start(4, 3)
    await_problem("but doesn't serve it")
    nodes.tool("topics", "--delete", "--topic", "restored")

    nodes.tool("health", "--wait", 60)
    nodes.tool("topics", "--create", "--topic", "corrupt", "--replica-assignment", "4:3,4:3,4:3")
    produce(nodes, "corrupt", 3)
    nodes.stop(3, 4)
    segment = next((nodes.data(4) / "corrupt-0").glob("*.log"))
    segment.write_bytes(segment.read_bytes()[:-1] + b"?")
    nodes.start(4)
    await_problem("broker 4 leads corrupt-0 with damaged records")


@contextmanager
def traffic(nodes: Nodes) -> Iterator[None]:
    stop = threading.Event()

    def run() -> None:
        producer = Producer({"bootstrap.servers": nodes.servers, "log_level": 0})
        consumer = Consumer({"bootstrap.servers": nodes.servers, "group.id": "shipping", "log_level": 0,
                             "auto.offset.reset": "earliest", "auto.commit.interval.ms": 500})
        consumer.subscribe(["orders"])
        while not stop.wait(0.2):
            for i in range(200 + int(time.monotonic()) % 7 * 40):
                producer.produce("orders", bytes(500), partition=i % 6)
            producer.poll(0)
            consumer.consume(1000, 0)
        consumer.close()
        producer.flush(TIMEOUT_S)

    thread = threading.Thread(target=run)
    thread.start()
    try:
        yield
    finally:
        stop.set()
        thread.join()


def prometheus(nodes: Nodes) -> None:
    start_with_data(nodes)
    commit(nodes, MARKUP, "orders", 1)
    produce(nodes, "orders", 1, 2 << 20)
    Nodes.run("promtool", "check", "rules", MONITORING / "alerts.yaml")
    Nodes.run("promtool", "test", "rules", Path(__file__).with_name("alert_tests.yaml"))
    [port] = free_ports(1)
    config = nodes.folder / "prometheus.yaml"
    targets = [{"targets": [address(nodes, node) for node in IDS]}]
    config.write_text(yaml.dump({"global": {"scrape_interval": "2s", "evaluation_interval": "2s"},
                                 "rule_files": [str(MONITORING / "alerts.yaml")],
                                 "scrape_configs": [{"job_name": "quorate", "static_configs": targets}]}))

    def query(expression: str) -> list[dict]:
        expression = expression.replace("$job", "quorate").replace("$__rate_interval", "1m")
        code, body = get(f"http://127.0.0.1:{port}/api/v1/query?" + urllib.parse.urlencode({"query": expression}))
        require(code in (200, 503), f"{expression}: {body}")
        return json.loads(body)["data"]["result"] if code == 200 else []

    log = nodes.folder / "prometheus.log"
    command = ["prometheus", f"--config.file={config}", f"--storage.tsdb.path={nodes.folder}/tsdb",
               f"--web.listen-address=127.0.0.1:{port}"]
    with log.open("w") as output, subprocess.Popen(command, stderr=output) as server:
        try:
            wait_until("Prometheus is ready", lambda: "Server is ready" in log.read_text())
            panels = json.loads((MONITORING / "dashboard.json").read_text())["panels"]
            with traffic(nodes):
                for expression in (target["expr"] for panel in panels for target in panel["targets"]):
                    wait_until(f"{expression} has a result", lambda expression=expression: bool(query(expression)))
            for node in IDS:
                subprocess.run(["promtool", "check", "metrics"], input=metrics(nodes, node), text=True, check=True)
            rules = yaml.safe_load((MONITORING / "alerts.yaml").read_text())["groups"][0]["rules"]
            for rule in rules:
                # Disk alerts are tolerated, because the test machine's disk may be nearly full. The lag alert is
                # tolerated, because the group `billing` has no consumer.
                require(not query(rule["expr"]) or bool(re.search("Disk|FallsBehind", rule["alert"])),
                        f"{rule['alert']} fires although the cluster is healthy")
                for name in re.findall(r"quorate_\w+", rule["expr"]):
                    require(bool(query(name)), f"{rule['alert']} uses {name}, which has no samples")
            nodes.tool("topics", "--create", "--topic", "sole", "--replica-assignment", 3)
            nodes.kill(3)
            wanted = {"QuorateNodeDown", "QuorateUnavailable", "QuorateAtRisk"}
            wait_until(f"the alerts {wanted} are pending",
                       lambda: wanted <= {row["metric"]["alertname"] for row in query("ALERTS")})
            print(f"{len(panels)} panels have data; {len(rules)} rules are valid; {len(wanted)} detected the kill")
        finally:
            server.terminate()


def page(nodes: Nodes) -> None:
    def render(name: str, fragment: str = "", height: int = 800, seconds: int = 4) -> str:
        """Takes a screenshot of the status page, and returns the page's HTML without the script."""
        command = ["chromium", "--headless", "--no-sandbox", "--disable-gpu", "--hide-scrollbars", "--dump-dom",
                   "--disable-background-networking", "--disable-component-update", "--no-first-run",
                   "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
                   f"--user-data-dir={nodes.folder}/chromium",
                   f"--window-size=1200,{height}", f"--virtual-time-budget={1000 * seconds}",
                   f"--screenshot={Path(sys.argv[3]) / name}.png", f"http://{address(nodes, 1)}/#{fragment}"]
        return Nodes.run(*command).partition("<body>")[2].partition("<script>")[0]

    start_with_data(nodes)
    nodes.create_topic("payments", 12)
    with traffic(nodes):
        shown = render("healthy", "topic=orders", 720, 1200)  # virtual seconds; rates need a few real ones
    require(">Healthy<" in shown and ">billing<" in shown and "KiB/s" in shown, shown)

    commit(nodes, MARKUP, "orders", 1)
    for i in range(5):
        nodes.create_topic(f"wide-{i}", 2000)
    nodes.tool("topics", "--create", "--topic", "sole", "--replica-assignment", "2,3")
    nodes.kill(3)
    wait_until("the page reports the offline partition",
               lambda: "partitions_offline" in str(status(nodes, 1)["problems"]))
    wait_until("the page lists all groups", lambda: status(nodes, 1)["groups"]["matching"] == 3)
    shown = render("broken", "topic=wide-0", 1500)
    require("broker 3 is fenced" in shown and "2,000 under-replicated" in shown, shown)
    require(">follower<" in shown, f"the page shows no follower of the quorum: {shown}")
    require("&lt;img src=x" in shown and shown.count("<") < 10_000,
            "the page is too large, or it lacks the escaped form of the group id that contains HTML")
    require(">error<" in shown and ">warning<" in shown, shown)
    print(f"With 10,000 partitions the page has {shown.count('</')} elements")

    nodes.kill(2)
    wait_until("the page reports the lost quorum", lambda: status(nodes, 1)["stale"])
    shown = render("no-quorum", "topic=orders", 1200)
    require(shown.count(">running<") == 1 and "No groups." not in shown and "Unknown: the quorum" in shown, shown)


if __name__ == "__main__":
    with three_nodes(sys.argv[1], SETTINGS) as cluster:
        {mode.__name__: mode for mode in (quick, faults, survey, prometheus, page)}[sys.argv[2]](cluster)
