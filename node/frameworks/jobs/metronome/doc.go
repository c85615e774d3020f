// Package metronome is the HTTP API of jobs, as Metronome's clients know it.
package metronome
