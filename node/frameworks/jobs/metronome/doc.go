// Package metronome serves the HTTP API for jobs. It is compatible with Metronome, the job scheduler of DC/OS.
package metronome
