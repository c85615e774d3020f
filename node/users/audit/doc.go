// Package audit records who changed what through the HTTP APIs. Each node observes its requests and sends
// records to the leader, whose Log keeps the newest ones in the replicated state. See node/users/DESIGN.md.
package audit
