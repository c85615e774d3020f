// Package platforms tests Java frameworks, Spark, YARN and ZooKeeper clients, end to end.
package platforms
