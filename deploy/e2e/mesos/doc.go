// Package mesos tests the Mesos APIs with frameworks and third-party clients, end to end.
package mesos
