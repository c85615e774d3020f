// Package projects deploys an application's services and jobs together, as numbered releases. A Project owns its
// releases and the operation in progress, and decides which requests to send to the schedulers next. A release
// finishes, or is undone as a whole.
//
// The package does no I/O, starts no goroutine and reads no clock. Package projectapi runs it on the leader.
package projects
