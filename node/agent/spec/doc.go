// Package spec builds the parts of a container specification that tasks, executors and API containers have in common:
// the environment and the limits. It also selects the recipients of the stop signal, and formats exit messages.
package spec
