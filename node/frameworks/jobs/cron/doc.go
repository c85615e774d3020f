// Package cron says when jobs are due: five fields, and a sixth for years, in the time of a place.
package cron
