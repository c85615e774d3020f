// Package checks runs the checks and health checks of tasks. It combines their results into the health to report and
// the decision whether to kill the task. The caller sends the updates and kills the task.
package checks
