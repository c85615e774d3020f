// Package subprocess runs `muster doctor` in a child process of the daemon.
package subprocess
