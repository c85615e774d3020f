// Package packaging holds the template of a node's configuration file, and tests the shipped scripts against stubs.
package packaging
