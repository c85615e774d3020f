"""Counts the words of a generated text."""
import random
from collections import Counter
from operator import add

from pyspark import SparkContext

PARTITIONS, WORDS = 40, 1_500_000


def count(seed):
    generator = random.Random(seed)
    return Counter(f"word{generator.randrange(1000)}" for _ in range(WORDS)).items()


sc = SparkContext(appName="words")
counts = sc.parallelize(range(PARTITIONS), PARTITIONS).flatMap(count).reduceByKey(add, 2).collectAsMap()
print("counted", sum(counts.values()), "words")
sc.stop()
