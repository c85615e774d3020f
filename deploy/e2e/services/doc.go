// Package services tests services, jobs and the web UI, end to end.
package services
