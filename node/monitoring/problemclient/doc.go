// Package problemclient reads problems and node reports over HTTP. Without the leader's list, it applies the same rules
// to the members and their reports.
package problemclient
