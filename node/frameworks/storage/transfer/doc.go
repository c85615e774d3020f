// Package transfer decides how the leader carries out the stored work on volumes: moves, recoveries, restores, standby
// passes, backups, arrangements of group volumes, and searches for copies and backups. A Worker sends requests of
// package wire to the nodes that have the volumes, and reports the results to the Catalog. It has no persistent state.
//
// The package opens no connection or file, starts no goroutine, reads no clock and draws no random number. It gets
// those from a Runtime and a Network, and blocks only in their methods and in Config.Do. Package mover implements them
// for the daemon. The simulation implements them in virtual time, and so runs the same decisions deterministically.
package transfer
