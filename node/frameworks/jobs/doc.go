// Package jobs decides when jobs run: by hand, by the clock, after others, and again when they
// fail. It is a runner.Core, and does nothing itself.
package jobs
