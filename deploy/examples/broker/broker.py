#!/usr/bin/env python3
"""A replicated log whose roles pollux decides. docs/reference/heartbeat.md explains each rule that is numbered here.

    POLLUX_NODES=http://a:7400,... POLLUX_TOKEN=... broker.py GROUP REPLICA HOST:PORT DIRECTORY

POST /append takes one line, and answers 200 once the write is acknowledged. GET /log returns all lines, also those that
are not acknowledged yet. The log is held in memory too, and callers need no login: this is an example.
"""
import http.client, json, os, sys, threading, time, urllib.parse, urllib.request, uuid
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

GROUP, REPLICA, ADDRESS, DIRECTORY = sys.argv[1:]
WRITE_TIMEOUT, POLL, LINK_TIMEOUT = 2.0, 0.2, 1.0  # seconds
MAX_BYTES = 1 << 20  # of one write, and of one fetch
NETWORK_ERRORS = (OSError, http.client.HTTPException)
now = time.monotonic


class Disk:
    """The log, and the facts about it that have to survive a restart (rule 1)."""

    def __init__(self):
        os.makedirs(DIRECTORY, exist_ok=True)
        self.file = open(f"{DIRECTORY}/log", "a+b", buffering=0)
        self.file.seek(0)
        self.log = bytearray(self.file.read())
        self.truncate(self.log.rfind(b"\n") + 1)  # a crash may have left half a line
        self.facts = {"epoch": 0, "lineage": uuid.uuid4().hex, "kept": None}
        if os.path.exists(f"{DIRECTORY}/facts"):
            with open(f"{DIRECTORY}/facts") as file:
                self.facts = json.load(file)
        self.save()

    def append(self, data):
        if self.file.write(data) != len(data):
            os._exit(1)  # the disk is full, and the file no longer equals the log in memory
        os.fsync(self.file.fileno())
        self.log += data

    def truncate(self, offset):
        del self.log[offset:]
        self.file.truncate(len(self.log))
        os.fsync(self.file.fileno())

    def save(self, **changes):
        self.facts = {**self.facts, **changes}
        with open(f"{DIRECTORY}/facts.new", "w") as file:
            json.dump(self.facts, file)
            file.flush()
            os.fsync(file.fileno())
        os.replace(f"{DIRECTORY}/facts.new", f"{DIRECTORY}/facts")
        directory = os.open(DIRECTORY, os.O_RDONLY)
        os.fsync(directory)
        os.close(directory)

    def take_lineage(self, lineage):
        self.save(lineage=lineage, kept={"lineage": self.facts["lineage"], "offset": str(len(self.log))})


class Broker:
    """Every method but the two loops runs under `changed`, the one lock."""

    def __init__(self):
        self.changed = threading.Condition()
        self.disk = Disk()
        self.start_fenced()

    def start_fenced(self):  # rule 1
        self.incarnation = uuid.uuid4().hex
        self.orders = {"orders": None, "role": "fenced", "follow": None, "accept": [], "acknowledge": None}
        self.positions = {}  # for each follower: the offset that it holds, and when it said so
        self.received_at = self.paused_until = self.lease_until = float("-inf")

    # The adapter: everything that pollux needs of a broker.

    def heartbeat(self):
        facts, follow = self.disk.facts, self.orders["follow"]
        link_up = now() - self.received_at < LINK_TIMEOUT
        report = {
            "incarnation": self.incarnation,
            "role": "master" if self.orders["role"] == "master" else "slave",
            "epoch": facts["epoch"],
            "lineage": facts["lineage"],
            "offset": str(len(self.disk.log)),
            "connectedSlaves": sum(now() - at < LINK_TIMEOUT for _, at in self.positions.values()),
            "follows": follow and {"address": follow["address"], "linkUp": link_up, "syncing": False,
                                   "lastReceivedSecondsAgo": 0 if link_up else -1},
        }
        return {"protocol": 2, "group": GROUP, "replica": REPLICA, "report": report, "kept": facts["kept"],
                "ordersSeen": self.orders["orders"], "holdMs": 1000}

    def obey(self, orders):
        disk = self.disk
        if orders["role"] == "master" and (self.orders["role"], disk.facts["epoch"]) != ("master", orders["epoch"]):
            disk.take_lineage(uuid.uuid4().hex)  # rule 3
        if orders["role"] == "slave" and orders["history"]["lineage"] != disk.facts["lineage"]:  # rule 4
            keep = {one["lineage"]: int(one["offset"]) for one in orders["history"]["keep"]}
            if disk.log and disk.facts["lineage"] not in keep:
                disk.truncate(0)
                return self.start_fenced()
            disk.truncate(keep.get(disk.facts["lineage"], 0))
            disk.take_lineage(orders["history"]["lineage"])
        if orders["epoch"] != disk.facts["epoch"]:
            disk.save(epoch=orders["epoch"])
        if orders["follow"] != self.orders["follow"]:
            self.received_at = float("-inf")
        self.positions = {name: held for name, held in self.positions.items() if name in orders["accept"]}
        self.paused_until = now() + orders["pauseMs"] / 1000
        self.orders = orders
        print(f"{orders['role']} in epoch {orders['epoch']} at offset {len(disk.log)}", flush=True)

    def report_to(self, node):
        headers = {"Authorization": f"Bearer {os.environ['POLLUX_TOKEN']}", "Content-Type": "application/json"}
        complaint = None
        while True:
            with self.changed:
                sent, sent_at = self.heartbeat(), now()
            try:
                request = urllib.request.Request(f"{node}/v1/brokers/heartbeat", json.dumps(sent).encode(), headers)
                with urllib.request.urlopen(request, timeout=2) as response:
                    answer = json.load(response)
            except NETWORK_ERRORS as error:  # rule 8: the role stays as it is
                if str(error) != complaint:
                    complaint = str(error)
                    print(f"{node}: {complaint}", file=sys.stderr, flush=True)
                time.sleep(POLL)
                continue
            with self.changed:
                asked = (sent["report"]["incarnation"], sent["ordersSeen"])
                if asked == (self.incarnation, self.orders["orders"]) and answer["epoch"] >= self.disk.facts["epoch"]:
                    if answer["orders"] != sent["ordersSeen"]:  # rule 2
                        self.obey(answer)
                    self.lease_until = float("inf") if answer["leaseMs"] is None else sent_at + answer["leaseMs"] / 1000
                    self.changed.notify_all()
            time.sleep(answer["nextHeartbeatMs"] / 1000)

    # The broker: writes, and replication.

    def is_acknowledged(self, end):  # rule 6
        rule = self.orders["acknowledge"]
        if rule is None:
            return False
        if rule["count"] == 0:
            return now() < self.lease_until
        return sum(self.positions.get(name, (0, 0))[0] >= end for name in rule["from"]) >= rule["count"]

    def append(self, line):
        if b"\n" in line or not 0 < len(line) < MAX_BYTES:
            return 400, b"A write is one line of less than 1 MiB.\n"
        self.changed.wait_for(lambda: now() >= self.paused_until, WRITE_TIMEOUT)  # rule 7
        if self.orders["role"] != "master" or now() < self.paused_until:
            return 503, b"This broker takes no writes now. Ask pollux for the route.\n"
        self.disk.append(line + b"\n")
        end, lineage = len(self.disk.log), self.disk.facts["lineage"]
        self.changed.notify_all()
        is_deposed = lambda: (self.orders["role"], self.disk.facts["lineage"]) != ("master", lineage)
        if self.changed.wait_for(lambda: is_deposed() or self.is_acknowledged(end), WRITE_TIMEOUT) and not is_deposed():
            return 200, b"%d\n" % end
        return 504, b"The write is not acknowledged. It may or may not be kept.\n"

    def serve_fetch(self, replica, lineage, offset):
        """A follower's request for the log from `offset` on also says that everything before is on its disk."""
        may_fetch = lambda: replica in self.orders["accept"] and lineage == self.disk.facts["lineage"]  # rule 5
        if may_fetch():
            self.positions[replica] = (offset, now())
            self.changed.notify_all()
            self.changed.wait_for(lambda: len(self.disk.log) > offset, POLL)
        if not may_fetch():
            return 403, b"This replica is not accepted, or has another lineage.\n"
        data = self.disk.log[offset : offset + MAX_BYTES]
        return 200, bytes(data[: data.rfind(b"\n") + 1])

    def replicate(self):
        while True:
            with self.changed:
                self.changed.wait_for(lambda: self.orders["follow"])
                orders = self.orders
                query = {"replica": REPLICA, "lineage": self.disk.facts["lineage"], "offset": len(self.disk.log)}
            try:
                url = f"http://{orders['follow']['address']}/fetch?{urllib.parse.urlencode(query)}"
                with urllib.request.urlopen(url, timeout=LINK_TIMEOUT) as response:
                    data = response.read()
            except NETWORK_ERRORS:
                time.sleep(POLL / 4)
                continue
            with self.changed:
                if self.orders is orders:  # rule 5: a broker that was fenced meanwhile takes nothing more
                    if data:
                        self.disk.append(data)
                    self.received_at = now()
                    self.changed.notify_all()


class Handler(BaseHTTPRequestHandler):
    def answer(self, work):
        try:
            with broker.changed:
                status, body = work()
        except (KeyError, ValueError) as error:
            status, body = 400, f"Bad request: {error}\n".encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_POST(self):
        line = self.rfile.read(min(int(self.headers.get("Content-Length", 0)), MAX_BYTES))
        self.answer(lambda: broker.append(line))

    def do_GET(self):
        path, _, text = self.path.partition("?")
        query = dict(urllib.parse.parse_qsl(text))
        if path == "/fetch":
            self.answer(lambda: broker.serve_fetch(query["replica"], query["lineage"], int(query["offset"])))
        else:
            self.answer(lambda: (200, bytes(broker.disk.log)))

    def log_message(self, *_):
        pass


def stop_on_error(failure):
    """Without one of its threads the broker would look alive and do nothing, so it ends, and pollux fails over."""
    sys.excepthook(failure.exc_type, failure.exc_value, failure.exc_traceback)
    os._exit(1)


threading.excepthook = stop_on_error
broker = Broker()
host, _, port = ADDRESS.rpartition(":")
server = ThreadingHTTPServer((host, int(port)), Handler)
threading.Thread(target=broker.replicate, daemon=True).start()
for url in os.environ["POLLUX_NODES"].split(","):
    threading.Thread(target=broker.report_to, args=(url,), daemon=True).start()
server.serve_forever()
