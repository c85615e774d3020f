package check

import (
	"fmt"
	"net/http"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/offers/mesos"
)

// Health says what the results of a health check mean. It is no more than a value:
// it reads no clock.
// Mesos: src/checks/health_checker.cpp.
type Health struct {
	fatal    uint32    // failures in a row that are too many
	grace    time.Time // until then failures do not count, unless it was healthy once; zero is none
	told     *bool     // what was said last; nil is nothing
	failures uint32    // in a row
}

// Verdict is what there is to tell of a container's health.
type Verdict struct {
	Healthy  bool
	Failures uint32 // in a row
	Fatal    bool   // it has failed too often and is to be ended
	Why      string // it failed
}

// NewHealth returns the health of a container that has run since began, which was
// last told to be healthy or not; nil if nothing was told yet.
func NewHealth(h *mesos.HealthCheck, began time.Time, told *bool) *Health {
	health := &Health{fatal: h.GetConsecutiveFailures(), told: told}
	if grace := seconds(h.GetGracePeriodSeconds()); grace > 0 {
		health.grace = began.Add(grace)
	}
	return health
}

// Observe takes in a result. Tell is false if there is nothing new to say: every
// failure that counts is told, but only the first success, and the first after a failure.
// A failure during the grace period does not count: its verdict has only Why.
func (h *Health) Observe(now time.Time, status *mesos.CheckStatusInfo, err error) (v Verdict, tell bool) {
	if err == nil {
		err = unhealthy(status)
	}
	if err == nil {
		tell = h.told == nil || !*h.told
		h.told, h.failures = proto.Bool(true), 0
		return Verdict{Healthy: true}, tell
	}
	if h.told == nil && !now.After(h.grace) {
		return Verdict{Why: err.Error()}, false
	}
	h.failures++
	h.told = proto.Bool(false)
	return Verdict{Failures: h.failures, Fatal: h.failures >= h.fatal, Why: err.Error()}, true
}

// unhealthy says why a result is a failure.
func unhealthy(s *mesos.CheckStatusInfo) error {
	switch s.GetType() {
	case mesos.CheckInfo_COMMAND:
		if code := s.GetCommand().GetExitCode(); code != 0 {
			return fmt.Errorf("command exited with status %d", code)
		}
	case mesos.CheckInfo_HTTP:
		if code := int(s.GetHttp().GetStatusCode()); code < 200 || code >= 400 {
			return fmt.Errorf("unexpected HTTP response code: %d %s", code, http.StatusText(code))
		}
	case mesos.CheckInfo_TCP:
		if !s.GetTcp().GetSucceeded() {
			return fmt.Errorf("TCP connection failed")
		}
	}
	return nil
}

// Empty is the status of a check that has no result, or none yet.
func Empty(kind mesos.CheckInfo_Type) *mesos.CheckStatusInfo {
	s := &mesos.CheckStatusInfo{Type: kind.Enum()}
	switch kind {
	case mesos.CheckInfo_COMMAND:
		s.Command = &mesos.CheckStatusInfo_Command{}
	case mesos.CheckInfo_HTTP:
		s.Http = &mesos.CheckStatusInfo_Http{}
	case mesos.CheckInfo_TCP:
		s.Tcp = &mesos.CheckStatusInfo_Tcp{}
	}
	return s
}

// Check says which results of a check are news.
// Mesos: src/checks/checker.cpp.
type Check struct {
	kind mesos.CheckInfo_Type
	told *mesos.CheckStatusInfo
}

// NewCheck returns a check of which told was said last; nil if nothing was.
func NewCheck(c *mesos.CheckInfo, told *mesos.CheckStatusInfo) *Check {
	if told == nil {
		told = Empty(c.GetType())
	}
	return &Check{kind: c.GetType(), told: told}
}

// Observe takes in a result and returns what is to be told of it; nil if that was
// told before. A check that failed has the empty status.
func (c *Check) Observe(status *mesos.CheckStatusInfo, err error) *mesos.CheckStatusInfo {
	if err != nil {
		status = Empty(c.kind)
	}
	if proto.Equal(status, c.told) {
		return nil
	}
	c.told = status
	return status
}
