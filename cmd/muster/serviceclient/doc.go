// Package serviceclient is the CLI's client for the service API. It reads services, submits changes, and follows the
// resulting deployments.
package serviceclient
