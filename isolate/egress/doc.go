// Package egress limits the connections that the daemon makes for a task, such as downloads and backups. The packet
// filter cannot do that, because it sees only the daemon's sockets.
package egress
