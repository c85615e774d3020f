// Package record defines the names and data types of the cluster's DNS records. Nodes and processes use these types to
// exchange, cache and store records.
//
// The package is linked into muster-net and must stay small.
package record
