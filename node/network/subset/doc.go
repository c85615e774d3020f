// Package subset selects the part of the network map that one worker needs. It does no I/O and reads no clock.
package subset
