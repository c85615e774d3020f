// Package matrix tests every operation on data with every kind of workload.
//
// Each operation gets its own secured cluster of four machines, and is applied to all kinds concurrently, through the
// CLI on a laptop. Each pair of an operation and a kind is a cell, and runs as the subtest OPERATION/KIND. Clients
// record every acknowledged write, and a cell passes if the application still returns them. CI omits the kinds that run
// PostgreSQL and etcd.
//
//	make test-matrix
//	make test-matrix RUN=recover/job
//	make test-matrix RUN=/global MUSTER=/path/to/muster
package matrix
