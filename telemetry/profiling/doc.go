// Package profiling lets a benchmark take CPU and heap profiles of another process, over a Unix socket. Only binaries
// that are built for profiling link it in, because the heap profiler costs memory even when nobody reads it.
package profiling
