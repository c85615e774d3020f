// Package driver collects what a scheduler wants stored, until it is.
package driver
