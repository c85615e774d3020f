// Package cluster runs real daemons as local processes and cleans up after them and their tasks. Tests and benchmarks
// of the muster binary use it. It makes no assertions and returns all failures as errors.
package cluster
