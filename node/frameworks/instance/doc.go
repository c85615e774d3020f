// Package instance defines the stored record of a service's replica, and the phases of its task.
package instance
