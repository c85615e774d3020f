// Package interlock keeps an upgrade and a change of settings from restarting voters at the same time, which could lose
// the quorum.
package interlock
