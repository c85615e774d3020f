// Package clusterdns connects a node's DNS resolver to the cluster: it supplies the state from which records are built,
// and exchanges entries with the voters.
package clusterdns
