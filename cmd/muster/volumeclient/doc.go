// Package volumeclient is the CLI's client for the volume APIs. It lists, deletes and undeletes volumes, and follows
// the transfers of their data.
package volumeclient
