// Package sim provides simulated data-centre-scale workloads for parts of muster, for use in benchmarks and profiling.
// It needs no machines, makes no scheduling decisions of its own and runs no real tasks.
package sim
