// Package fleet tests installation, upgrades, node settings and remote diagnosis, end to end.
package fleet
