// Data runs Kafka, or HDFS with MapReduce, as services with volumes while it kills daemons, machines and processes. It
// uses the definitions in deploy/examples:
//
//	make faults-data DATA='--duration 10m kafka'
//	make faults-data DATA='--duration 10m hadoop'
//
// It fails if an acknowledged message or a block is lost, or if a job computes a wrong result.
package main
