// Package nameserver is the DNS server that tasks query. It answers for the cluster's names and forwards all other
// queries to the machine's name servers.
//
// The daemon binds the sockets (Server). On a node in the cluster network it passes them to muster-net (RunCompanion),
// which keeps answering while the daemon is down. The package is linked into muster-net and must stay small.
package nameserver
