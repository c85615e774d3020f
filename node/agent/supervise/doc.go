// Package supervise starts, watches, signals and destroys containers through the driver. The work runs in jobs, so it
// never blocks the event loop.
//
// A hanging job does not delay unrelated work: each owner has its own slots for downloads, and signals, destroys and
// retried destroys have separate pools. Frameworks share each pool fairly, so a burst from one does not delay the
// others. The agent destroys a container only after it has checkpointed the exit. Until then, the driver reports the
// exit to every caller.
package supervise
