// Package loop provides an event loop: one goroutine that owns some state and delegates slow work to jobs.
//
// Messages, job results, journal callbacks and timers all reach the loop as functions in one queue. The loop never
// blocks. Slow work runs in its own goroutine or in a bounded Pool, which is shared fairly among job owners and in
// which a hanging job loses its slot. A lock around the state was rejected, because every fsync and container start
// would either hold it or need the same callbacks.
package loop
