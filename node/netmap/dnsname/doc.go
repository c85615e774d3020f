// Package dnsname converts the names of tasks and frameworks to DNS names, as Mesos-DNS does.
package dnsname
