// Package rewind recognizes voters that have gone back in time, for example because they were restored from disk images.
//
// The leader gives each agent a signed receipt for its position in the Raft log. A receipt for a position that the log
// lacks proves that committed writes were lost. The package then keeps that agent from registering, and requests the
// recovery of package membership/recovery. It never changes a term, a task or a volume itself.
package rewind
