// Package events serves the cluster's history: what happened, and who changed what.
//
// It has no store. Requests and the leader's observations are records of the audit log, and outages and restarts are
// part of the node histories. This package reports the observations, describes all three in users' terms, and selects
// those that a caller may see. See DESIGN.md.
package events
