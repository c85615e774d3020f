package translate

import (
	"cmp"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/compose-spec/compose-go/v2/types"
	v1 "github.com/google/go-containerregistry/pkg/v1"

	"muster/node/frameworks/definition"
	"muster/offers/extension/composelabel"
)

// autohealLabel requests that unhealthy containers be replaced. Docker users set it for a sidecar with that name.
const autohealLabel = "autoheal"

// retriesLabel passes healthcheck.retries to the agent. Unlike a field of the check, adding it restarts nothing.
const retriesLabel = composelabel.Retries

// takeHealthCheck translates the key healthcheck. Each value that is unset or zero comes from the image.
// Moby: daemon/commit.go, merge.
func (s *service) takeHealthCheck() {
	h, image := cmp.Or(s.config.HealthCheck, &types.HealthCheckConfig{}), &v1.HealthConfig{}
	if d := s.image().Defaults; d != nil && d.HealthCheck != nil && s.extra["healthChecks"] == nil {
		image = d.HealthCheck
	}
	test := []string(take(&h.Test))
	if len(test) == 0 {
		test = image.Test
	}
	if disabled := take(&h.Disable) || len(test) > 0 && test[0] == "NONE"; disabled || len(test) < 2 {
		s.warnOfMissingHealthCheck(disabled)
		s.config.HealthCheck = nil
		return
	}
	command := map[string]any{"argv": test[1:]}
	if test[0] == "CMD-SHELL" {
		command = map[string]any{"value": strings.Join(test[1:], " ")}
	}
	inherit := func(own **types.Duration, inherited time.Duration) float64 {
		return cmp.Or(seconds(take(own), 0), min(max(inherited.Seconds(), 0), definition.MaxSeconds))
	}
	const dockerDefault = 30 // interval and timeout, in seconds
	interval := cmp.Or(inherit(&h.Interval, image.Interval), dockerDefault)
	retries := int(min(cmp.Or(*cmp.Or(take(&h.Retries), new(uint64)), uint64(max(image.Retries, 0)), 3), math.MaxInt32))
	startup := min(inherit(&h.StartPeriod, image.StartPeriod)+float64(retries)*interval, definition.MaxSeconds)
	s.HealthyWithin = time.Duration(startup * float64(time.Second))
	check := map[string]any{
		"protocol": "COMMAND", "command": command, "delaySeconds": 0, "intervalSeconds": interval,
		"timeoutSeconds":         cmp.Or(inherit(&h.Timeout, image.Timeout), dockerDefault),
		"startIntervalSeconds":   cmp.Or(seconds(take(&h.StartInterval), 0), min(interval, 2)),
		"gracePeriodSeconds":     startup,
		"maxConsecutiveFailures": definition.UnlimitedFailures, // Docker Compose never stops an unhealthy container
	}
	if s.labels[autohealLabel] == "true" {
		// Many files have too short a start period. A database must not be killed while it initializes its files.
		const minGracePeriod = 300
		check["gracePeriodSeconds"], check["maxConsecutiveFailures"] = max(startup, minGracePeriod), retries
	}
	if s.Kind == Service && s.extra["healthChecks"] == nil {
		s.labels[retriesLabel] = strconv.Itoa(retries)
	}
	s.fields["healthChecks"] = []any{check}
	s.fields["failOpen"] = true // as in Docker, an unhealthy container is still reachable
}

// warnOfMissingHealthCheck reports the keys that rely on a health check which the service does not have.
func (s *service) warnOfMissingHealthCheck(disabled bool) {
	reason := "neither healthcheck.test nor its image defines a health check"
	switch {
	case s.extra["healthChecks"] != nil:
		return
	case disabled:
		reason = "its health check is disabled"
	case s.image().Defaults == nil:
		return // the image has not been inspected
	}
	if s.config.HealthCheck != nil && !disabled {
		s.warnAt("healthcheck", "has no effect on the service: %s", reason)
	}
	if s.Kind == Service && s.fields["restartPolicy"] != definition.RestartNever {
		reason += "; if it fails, it is restarted and its dependents keep running"
	}
	for _, other := range s.services {
		for _, need := range other.Needs {
			if need.Unit == s.Unit && need.Condition == types.ServiceConditionHealthy {
				other.warnAt("depends_on."+s.Name+".condition", "waits only until %s is running: %s", s.Name, reason)
			}
		}
	}
}
