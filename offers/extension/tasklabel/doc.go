// Package tasklabel defines the labels that muster gives a meaning on tasks and their statuses. They are labels instead
// of fields, so that frameworks can set them with Mesos's own messages.
package tasklabel
