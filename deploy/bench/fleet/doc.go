// Package fleet measures a cluster of real muster or Nomad daemons on one machine. Each daemon has its own network
// namespace on an isolated bridge. A scenario starts the cluster, runs a list of phases on it, and then removes all its
// processes, cgroups and files. It needs root.
package fleet
