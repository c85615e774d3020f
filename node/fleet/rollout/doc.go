// Package rollout runs every change that restarts nodes: upgrades, settings, restarts and reboots. Its Coordinator has
// the only loop, member list and lock for them. Package waves makes the decisions. See DESIGN.md.
package rollout
