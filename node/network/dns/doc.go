// Package dns builds the same DNS records as Mesos-DNS and serves the Mesos-DNS HTTP API. For example,
// web.marathon.mesos resolves to the tasks named "web" of the framework "marathon". Package nameserver answers DNS
// queries with these records.
package dns
