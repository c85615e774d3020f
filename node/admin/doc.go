// Package admin implements the administrative operations that only the leader can perform. It admits, certifies and
// removes members, creates join tokens, rotates the cluster's CA, and stores variables for frameworks. Any node accepts
// these requests and forwards them to the leader.
package admin
