// Package sets provides the collections with which the leader updates the network map one entry at a time. Most of
// them have only a few members, for which a Go map would take several times the memory.
package sets
