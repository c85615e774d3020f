// Package nodetable defines the table of nodes that the CLI and the web UI share: its columns and its filter. It does
// no I/O. Package browse serves the table, and package inventory collects the facts that the cluster view lacks.
package nodetable
