// Package dns builds the records of Mesos-DNS and serves its HTTP API: web.marathon.mesos resolves to the tasks named
// web of the framework marathon. Package nameserver answers DNS queries with these records.
package dns
