// Package capability parses the capabilities that a framework declares, and downgrades the messages sent to the
// framework to a form that it understands.
package capability
