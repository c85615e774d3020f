"""Computes a chain of hashes and logs each step. It saves a checkpoint only after SIGTERM, which takes 4 seconds."""

import hashlib
import json
import os
import signal
import sys
import time

stopping = []
signal.signal(signal.SIGTERM, lambda *_: stopping.append(True))
os.chdir(sys.argv[1])

step, digest = 0, ""
if os.path.exists("checkpoint"):
    with open("checkpoint") as file:
        step, digest = json.load(file)

with open("log", "a", buffering=1) as log:
    print("start", file=log)
    while not stopping:
        step, digest = step + 1, hashlib.pbkdf2_hmac("sha256", digest.encode(), b"salt", 5000).hex()
        print(step, file=log)
        time.sleep(0.05)

time.sleep(4)  # as for an upload; longer than the default grace period
with open("checkpoint", "w") as file:
    json.dump([step, digest], file)
