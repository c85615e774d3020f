// Package savings compares what services and jobs request with what they use. It defines the response of [Path], and
// does no I/O.
//
// A workload's ID is that of its service, which begins with a slash, or that of its job, which does not.
package savings
