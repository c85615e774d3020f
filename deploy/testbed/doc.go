// Package testbed runs muster daemons as processes, on this machine or on simulated ones. The end-to-end tests, the
// fault runs and the benchmarks all use it.
package testbed
