// Package cron parses cron expressions and computes when they are due in a time zone. An expression has five
// fields and an optional sixth for the year. The dialect is Metronome's, which uses cron-utils 9.0.0.
package cron
