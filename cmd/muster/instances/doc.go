// Package instances implements the commands that act on the instances of a service on selected nodes: logs and exec.
package instances
