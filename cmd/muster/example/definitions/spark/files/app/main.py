"""Counts words on the cluster. Replace this directory with your own application."""
from pyspark.sql import SparkSession, functions

spark = SparkSession.builder.appName("words").getOrCreate()
lines = spark.createDataFrame([["to be or not to be"]] * 600, "line string")
words = lines.select(functions.explode(functions.split("line", " ")).alias("word"))
print("counted", *sorted(f"{word}:{count}" for word, count in words.groupBy("word").count().collect()))
spark.stop()
