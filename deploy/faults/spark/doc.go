// Spark runs Apache Spark with dynamic allocation on a cluster whose daemons are killed repeatedly:
//
//	make build java && go run ./deploy/faults/spark --duration 1h
//
// It fails if a result is wrong or Spark exits early.
package main
