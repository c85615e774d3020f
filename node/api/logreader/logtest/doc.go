// Package logtest provides output files in memory, for tests of the stream's servers and clients.
package logtest
