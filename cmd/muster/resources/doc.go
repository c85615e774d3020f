// Package resources implements the commands for roles, quotas, weights, reservations, volumes and oversubscription.
package resources
