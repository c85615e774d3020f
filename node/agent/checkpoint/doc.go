// Package checkpoint persists the state that an agent needs after a restart: its ID, the highest term it has seen, and
// each task's launch, status updates and acknowledgements.
//
// It owns one append-only file, the journal, and the State that results from replaying it. Many records share one
// fsync, and callers do not block: Append returns immediately and calls back when the records are on disk. The package
// makes no decisions about tasks and does not manage containers.
package checkpoint

//go:generate sh generate.sh
