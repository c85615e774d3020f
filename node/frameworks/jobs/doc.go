// Package jobs schedules batch jobs. It starts their runs on request, on a cron schedule or after other jobs, and
// restarts failed tasks. Scheduler is a runner.Core: it does no I/O, starts no goroutine and reads no clock.
package jobs
