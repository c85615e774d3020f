// Package batch tests the frameworks of groups, jobs with many items and temporary nodes, end to end.
package batch
