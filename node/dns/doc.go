// Package dns is the cluster's DNS server. It serves the names and the HTTP API of Mesos-DNS: web.marathon.mesos
// resolves to the tasks named web of the framework marathon. It forwards other queries to the machine's name servers.
package dns
