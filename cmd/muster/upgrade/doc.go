// Package upgrade implements `muster upgrade`.
package upgrade
