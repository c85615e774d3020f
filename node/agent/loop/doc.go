// Package loop provides an event loop: one goroutine that owns some state and delegates slow work to jobs.
//
// Messages, job results, journal callbacks and timers all reach the loop as functions in one queue. The loop never
// blocks. Slow work runs in its own goroutine or in a bounded Pool. A Pool is shared fairly among job owners, and a
// hanging job loses its slot.
//
// A mutex around the state would be no simpler: every fsync and container start would either hold the mutex or need the
// same callbacks.
package loop
