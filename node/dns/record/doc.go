// Package record defines the names and the data of the cluster's DNS records, in the form in which nodes and processes
// exchange, cache and store them.
//
// The package is linked into muster-net and must stay small.
package record
