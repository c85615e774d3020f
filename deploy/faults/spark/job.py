"""Has Spark compute the same things again and again, idle between, and says after each whether they were right."""
import resource
import sys
import time

from pyspark import SparkContext

until = time.time() + float(sys.argv[1])
pause = float(sys.argv[2])


def split(line):
    time.sleep(0.01)
    return line.split()


def memory():
    """What the driver's Java machine has in memory, in MB."""
    pid = sc._jvm.java.lang.ProcessHandle.current().pid()
    with open(f"/proc/{pid}/status") as status:
        return next(int(line.split()[1]) // 1024 for line in status if line.startswith("VmRSS"))


sc = SparkContext(appName="endure")
lines = sc.parallelize(["to be or not to be"] * 1200, 24)
right = wrong = 0
while time.time() < until:
    began = time.time()
    words = dict(lines.flatMap(split).map(lambda w: (w, 1)).reduceByKey(lambda a, b: a + b).collect())
    total = sc.parallelize(range(100000), 8).map(lambda n: (n % 10, n)).groupByKey().mapValues(sum).values().sum()
    if words == {"to": 2400, "be": 2400, "or": 1200, "not": 1200} and total == 4999950000:
        right += 1
    else:
        wrong += 1
        print("wrong:", words, total)
    executors = sc._jsc.sc().getExecutorMemoryStatus().size() - 1
    print(f"job {right + wrong}: {time.time() - began:.1f} s, {executors} executors, driver {memory()} MB", flush=True)
    time.sleep(pause * ((right + wrong) % 4 == 0))  # long enough for idle executors to be released
print(f"{right} right, {wrong} wrong", flush=True)
sc.stop()
sys.exit(wrong > 0)
