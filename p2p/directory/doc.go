// Package directory stores a node's view of the cluster: the records that nodes announce, the current leader, which
// nodes are alive, which have been removed, and the addresses of previously known members. It validates announcements,
// takes the current time from its caller, and does no network I/O.
package directory
