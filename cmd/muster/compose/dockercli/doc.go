// Package dockercli handles the parts of Docker Compose's command line that need no cluster: --format, and the commands
// and flags for which muster names an equivalent.
package dockercli
