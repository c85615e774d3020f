// Package taskclient is the CLI's client for tasks. It finds the task that an argument names, with its output and its
// container, and runs sessions in that container.
package taskclient
