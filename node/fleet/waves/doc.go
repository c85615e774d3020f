// Package waves decides which nodes restart next during a change of the fleet. It keeps no state, so a new leader
// continues where the last one stopped.
//
// Nodes outside the quorum go first, in waves that start with one node and then double. Standbys and voters follow one
// at a time, and the leader is last. The first failure stops the change. Offline nodes catch up when they return.
package waves
