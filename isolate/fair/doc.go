// Package fair shares a concurrency limit fairly among frameworks. However many requests one framework has queued,
// another framework's first request gets the next free slot.
package fair
