// Package profiling lets a benchmark take CPU and heap profiles of another process, over a Unix socket. Only binaries
// that are built for profiling import this package, because the heap profiler uses memory even when no profile is
// requested.
package profiling
