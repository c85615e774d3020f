"""Counts words with Spark; with any argument again for each line that it reads."""
import sys
import time

from pyspark import SparkContext


def split(line):
    time.sleep(0.01)  # long enough for the leader to be killed during the job
    return line.split()


sc = SparkContext(appName="words")
lines = sc.parallelize(["to be or not to be"] * 600, 12)
while True:
    counts = lines.flatMap(split).map(lambda w: (w, 1)).reduceByKey(lambda a, b: a + b).collect()
    print("counted", *sorted(f"{w}:{n}" for w, n in counts), flush=True)
    if len(sys.argv) == 1 or not sys.stdin.readline():
        break
sc.stop()
