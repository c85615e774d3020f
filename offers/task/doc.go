// Package task tracks a task from the call that launches it until its terminal status is acknowledged. It holds the
// TaskInfo for the agent, the task's resources, its current state and the last state sent to its framework. The package
// makes no scheduling decisions and sends no messages.
package task
