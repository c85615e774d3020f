// Package service implements the "muster service" commands. They call the Marathon API and follow the resulting
// deployments.
package service
