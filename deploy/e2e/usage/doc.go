// Package usage tests usage measurement, oversubscription and reclaiming, end to end. Its tests must pass on a busy
// machine. How nodes react to contention for CPUs is measured in deploy/bench.
package usage
