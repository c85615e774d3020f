#!/usr/bin/env python3
"""A small framework. It runs each line of its input as a shell command in a container, with three attempts.

    export MUSTER_CA=ca.pem MUSTER_TOKEN=muster_...
    python3 workqueue.py --master 192.0.2.11:5050 --image busybox <commands.txt

It needs Python 3.15, and only the standard library.
"""

import argparse
import json
import logging
import os
import secrets
import socket
import ssl
import sys
import time
from collections import deque
from collections.abc import Iterator
from contextlib import closing, suppress
from dataclasses import dataclass
from http import HTTPStatus
from http.client import HTTPException, HTTPResponse, HTTPSConnection
from typing import Any

type Message = dict[str, Any]  # a Mesos v1 message in its JSON form

TASK_RESOURCES = frozendict(cpus=0.5, mem=64)
MAX_ATTEMPTS = 3
FAILOVER_TIMEOUT = 300  # seconds for which the tasks outlive a lost subscription
CALL_TIMEOUT = 10  # seconds
SCHEDULER_API = "/api/v1/scheduler"
ACTIVE_STATES = frozenset({"TASK_STAGING", "TASK_STARTING", "TASK_RUNNING", "TASK_KILLING"})

log = logging.getLogger("workqueue")


class RejectedError(Exception):
    """The cluster has rejected the framework or a call, so another node would too."""


class Scheduler:
    """A client of the scheduler API. It keeps its framework ID when it moves to another node."""

    def __init__(self, address: str, ca_file: str, token: str) -> None:
        self.addresses = deque([address])  # the first is in use
        self.tls = ssl.create_default_context(cafile=ca_file)
        self.headers = frozendict({"Authorization": f"Bearer {token}", "Content-Type": "application/json"})
        self.framework_id: Message | None = None
        self.stream_id = ""

    def subscribe(self) -> Iterator[Message]:
        """Yield the events of one subscription, until an exception ends it."""
        info: Message = {"name": "workqueue", "user": "root", "failover_timeout": FAILOVER_TIMEOUT}
        call: Message = {"type": "SUBSCRIBE", "subscribe": {"framework_info": info}}
        if self.framework_id:
            call["framework_id"] = info["id"] = self.framework_id

        with self.connect() as connection:
            connection.request("POST", SCHEDULER_API, json.dumps(call), self.headers)
            sock = connection.sock
            enable_keepalive(sock)
            stream = check_status(connection.getresponse())
            self.stream_id = stream.headers["Mesos-Stream-Id"]
            while True:
                event = read_record(stream)
                match event:
                    case {"subscribed": {"framework_id": framework_id, "heartbeat_interval_seconds": interval}}:
                        self.framework_id = framework_id
                        sock.settimeout(2 * interval)  # detects a daemon that hangs
                        log.info("subscribed as %s through %s", framework_id["value"], self.addresses[0])
                    case {"type": "HEARTBEAT"}:
                        self.learn_addresses()
                    case {"error": {"message": message}}:
                        raise RejectedError(message)
                yield event

    def call(self, kind: str, **fields: object) -> None:
        """Send a call. Its result arrives as an event."""
        call = {"type": kind, "framework_id": self.framework_id, kind.lower(): fields or None}
        with self.connect() as connection:
            headers = self.headers | {"Mesos-Stream-Id": self.stream_id}
            connection.request("POST", SCHEDULER_API, json.dumps(call), headers)
            response = connection.getresponse()
            if response.status == HTTPStatus.FORBIDDEN:
                raise ConnectionError("the subscription has ended")
            check_status(response)

    def learn_addresses(self) -> None:
        with self.connect() as connection:
            connection.request("GET", "/muster/v1/endpoints", headers=self.headers)
            addresses = json.load(check_status(connection.getresponse()))["api"]
        self.addresses.extend([address for address in addresses if address not in self.addresses])

    def connect(self) -> closing[HTTPSConnection]:
        return closing(HTTPSConnection(self.addresses[0], context=self.tls, timeout=CALL_TIMEOUT))


def check_status(response: HTTPResponse) -> HTTPResponse:
    """Return a successful response. Raise ConnectionError if another node or a later attempt may succeed."""
    status = HTTPStatus(response.status)
    if status.is_success:
        return response
    message = f"{status.phrase}: {response.read().decode().strip()}"
    if status.is_server_error or status in {HTTPStatus.GONE, HTTPStatus.TOO_MANY_REQUESTS}:
        raise ConnectionError(message)
    raise RejectedError(message)


def enable_keepalive(sock: socket.socket) -> None:
    """Detect a node without power or network within five seconds. Missing heartbeats would take thirty."""
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    if sys.platform == "darwin":
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPALIVE, 2)
    else:
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPIDLE, 2)
    sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPINTVL, 1)
    sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPCNT, 3)


def read_record(stream: HTTPResponse) -> Message:
    """Read one RecordIO record: a line with a length, and then that many bytes of JSON."""
    try:
        record: Message = json.loads(stream.read(int(stream.readline())))
    except ValueError:
        raise ConnectionError("the event stream has ended") from None
    return record


@dataclass
class Item:
    command: str
    attempts: int = 0


class Queue:
    """Decides what runs where. It handles one event at a time, so it needs no locks."""

    def __init__(self, scheduler: Scheduler, image: str, commands: list[str]) -> None:
        self.scheduler = scheduler
        self.image = image
        self.waiting = deque(Item(command) for command in commands)
        self.launched: dict[str, Item] = {}  # by task ID
        self.failed = 0

    def handle(self, event: Message) -> None:
        match event["type"]:
            case "SUBSCRIBED":
                self.scheduler.call("REVIVE")  # an earlier call may have been lost
            case "HEARTBEAT" if self.launched:
                # The first heartbeat follows SUBSCRIBED. Later ones cover the tasks whose nodes were reconnecting.
                self.scheduler.call("RECONCILE", tasks=[{"task_id": {"value": task}} for task in self.launched])
            case "OFFERS":
                for offer in event["offers"]["offers"]:
                    self.use_offer(offer)
                if not self.waiting:
                    self.scheduler.call("SUPPRESS")
            case "UPDATE":
                status = event["update"]["status"]
                self.apply_status(status)
                if "uuid" in status:
                    self.scheduler.call("ACKNOWLEDGE", **{key: status[key] for key in ("agent_id", "task_id", "uuid")})

    def use_offer(self, offer: Message) -> None:
        """Launch as many items as fit. The rest of the offer goes to other frameworks for a second."""
        capacity = min(
            sum(resource["scalar"]["value"] for resource in offer["resources"] if resource["name"] == name) // amount
            for name, amount in TASK_RESOURCES.items()
        )
        tasks = [self.next_task(offer["agent_id"]) for _ in range(min(int(capacity), len(self.waiting)))]
        operations = [{"type": "LAUNCH", "launch": {"task_infos": tasks}}] if tasks else []
        self.scheduler.call("ACCEPT", offer_ids=[offer["id"]], operations=operations, filters={"refuse_seconds": 1})

    def next_task(self, agent_id: Message) -> Message:
        """Record a task before it is launched. If the launch is lost, reconciliation reports TASK_LOST."""
        task_id = f"workqueue-{secrets.token_hex(6)}"
        item = self.launched[task_id] = self.waiting.popleft()
        item.attempts += 1
        return {
            "name": task_id,
            "task_id": {"value": task_id},
            "agent_id": agent_id,
            "command": {"value": item.command},
            "container": {"type": "DOCKER", "docker": {"image": self.image}},
            "resources": [
                {"name": name, "type": "SCALAR", "scalar": {"value": amount}} for name, amount in TASK_RESOURCES.items()
            ],
        }

    def apply_status(self, status: Message) -> None:
        """Handle the end of a task. A status can arrive twice."""
        task_id, state = status["task_id"]["value"], status["state"]
        if state in ACTIVE_STATES or task_id not in self.launched:
            return
        item = self.launched.pop(task_id)
        log.info("%s %s %r: %s", task_id, state, item.command, status.get("message", ""))
        if state == "TASK_FINISHED":
            return
        if item.attempts < MAX_ATTEMPTS:
            self.waiting.append(item)
            self.scheduler.call("REVIVE")
        else:
            self.failed += 1


def run(scheduler: Scheduler, queue: Queue) -> None:
    """Handle events until the queue is empty. After a failure, subscribe again through the next node."""
    deadline = 0.0  # so that a wrong address or CA fails immediately
    while True:
        try:
            for event in scheduler.subscribe():
                deadline = time.monotonic() + FAILOVER_TIMEOUT
                queue.handle(event)
                if not queue.waiting and not queue.launched:
                    with suppress(OSError, HTTPException):  # the failover timeout removes the framework too
                        scheduler.call("TEARDOWN")
                    return
        except (OSError, HTTPException) as error:
            if time.monotonic() > deadline:
                raise
            log.warning("lost %s: %s", scheduler.addresses[0], error)
            scheduler.addresses.rotate(-1)
            time.sleep(1)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--master", required=True, metavar="HOST:PORT", help="any node that may vote")
    parser.add_argument("--image", default="busybox", help="container image (default: %(default)s)")
    args = parser.parse_args()
    if not {"MUSTER_CA", "MUSTER_TOKEN"} <= os.environ.keys():
        parser.error("set MUSTER_CA to the file with the cluster's CA, and MUSTER_TOKEN to a deployer's token")
    logging.basicConfig(level=logging.INFO, format="%(asctime)s %(message)s", datefmt="%X")

    try:
        scheduler = Scheduler(args.master, os.environ["MUSTER_CA"], os.environ["MUSTER_TOKEN"])
        queue = Queue(scheduler, args.image, [line.strip() for line in sys.stdin if line.strip()])
        run(scheduler, queue)
    except (RejectedError, OSError, HTTPException) as error:
        sys.exit(f"workqueue: {error}")
    if queue.failed:
        sys.exit(f"workqueue: failed commands: {queue.failed}")


if __name__ == "__main__":
    main()
