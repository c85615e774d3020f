"""Runs shuffles until data has moved in both directions between the two hosts named by the arguments."""
import itertools
import os
import sys

from pyspark import SparkContext

sc = SparkContext(appName="shuffle")
missing = set(itertools.permutations(sys.argv[1:]))
while missing:
    groups = (
        sc.parallelize(range(100000), 8)
        .map(lambda n: (n % 16, (n, os.uname().nodename)))
        .groupByKey(8)
        .map(lambda group: (sum(n for n, _ in group[1]), {(host, os.uname().nodename) for _, host in group[1]}))
        .collect()
    )
    assert sum(total for total, _ in groups) == sum(range(100000))
    moved = set().union(*(pairs for _, pairs in groups))
    print("moved", sorted(moved), flush=True)
    missing -= moved
sc.stop()
print("shuffled in both directions", flush=True)
