// Package address selects the addresses of a node's machine from those that the node announces.
package address
