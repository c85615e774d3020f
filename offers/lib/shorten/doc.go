// Package shorten limits the size of messages and other texts for people. Every layer may import it.
package shorten
