// Package replay evaluates usage estimators on recorded traces. It reports how much capacity each estimator frees and
// how often it underestimates the peak.
package replay
