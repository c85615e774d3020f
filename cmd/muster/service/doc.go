// Package service implements the "muster service" commands, and those of "muster volume" that back up and restore the
// volumes of services.
package service
