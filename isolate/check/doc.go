// Package check runs the probes that CheckInfo and HealthCheck define. It schedules them, probes over HTTP, over TCP or
// with a command in the container, and evaluates the results. Sending status updates and killing unhealthy tasks is
// left to the caller.
package check
