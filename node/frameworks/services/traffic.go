package services

import "time"

// TaskTraffic counts the requests that one task has answered or failed through one route of the ingress.
type TaskTraffic struct {
	Service string
	Task    string
	Route   string // definition.Expose.Address

	Requests     int
	ServerErrors int // the requests with a 5xx status
}

// RecordTraffic accepts the requests since the previous call. Call it about once a second while there is traffic.
func (s *Scheduler) RecordTraffic(now time.Time, counts []TaskTraffic) {}
