// Package results copies the result files of a job's run into the sandboxes of its dependents' tasks.
//
// The node of a starting task requests the list of its inputs from the leader, and opens one stream to each node that
// has some. That node requests its own part of the list, which the leader returns only if it has placed the task on the
// stream's peer. No credential is issued, and the files pass neither through the leader nor through a shared store.
package results
