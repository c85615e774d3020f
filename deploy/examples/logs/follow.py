"""Passes the output of tasks to rsyslog. Tasks control their sandboxes, so this follows no symbolic links."""
import itertools
import json
import os
import socket
import stat
import time

POSITIONS = "state/positions.json"
MAX_LINE = 4096
MAX_READ = 1 << 20  # bytes of one file in one pass
MAX_CONTAINERS = 256  # of one pod
RUNS = ["sandboxes", "*", "frameworks", "*", "executors", "*", "runs", "*"]


def walk(directory, pattern, path=()):
    """Yields the path and an open descriptor of each match."""
    if not pattern:
        yield path, directory
        return
    names = pattern[0].split("|")
    if names == ["*"]:
        with os.scandir(directory) as entries:
            names = [e.name for e in itertools.islice(entries, MAX_CONTAINERS if len(path) > len(RUNS) else None)]
    flags = os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK | (os.O_DIRECTORY if pattern[1:] else 0)
    for name in names:
        try:
            fd = os.open(name, flags, dir_fd=directory)
        except OSError:  # a link, or a deleted sandbox
            continue
        yield from walk(fd, pattern[1:], path + (name,))
        os.close(fd)


def ship(fd, position, prefix):
    """Sends the complete lines after a position, and returns the next position."""
    data = os.pread(fd, MAX_READ, position)
    if len(data) < MAX_READ or b"\n" in data:
        data = data[:data.rfind(b"\n") + 1]
    for line in data.splitlines():
        rsyslog.send(prefix + line[:MAX_LINE])
    return position + len(data)


rsyslog = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
while rsyslog.connect_ex("/tmp/rsyslog.sock") != 0:
    time.sleep(1)
try:
    with open(POSITIONS) as f:
        positions = json.load(f)
except (FileNotFoundError, ValueError):
    positions = {}
while True:
    previous, positions = positions, {}
    for nested in [], ["containers", "*"]:
        for path, fd in walk(None, RUNS + nested + ["stdout|stderr"]):
            info = os.fstat(fd)
            if stat.S_ISREG(info.st_mode):
                task, run, stream = path[5], path[7], path[-1]
                key = f"{run} {info.st_ino}"
                start = previous.get(key, 0)
                prefix = os.fsencode(f"<133>muster: {task} {stream} ")
                positions[key] = ship(fd, start if start <= info.st_size else 0, prefix)
    if positions != previous:
        with open(POSITIONS + ".new", "w") as f:
            json.dump(positions, f)
        os.replace(POSITIONS + ".new", POSITIONS)
    time.sleep(1)
