package validate

import (
	"cmp"
	"strings"

	"muster/offers/mesos"
)

// timing holds the timing fields that checks and health checks have in common.
type timing interface {
	GetDelaySeconds() float64
	GetIntervalSeconds() float64
	GetTimeoutSeconds() float64
}

func validateTiming(t timing) error {
	return cmp.Or(
		require(t.GetDelaySeconds() >= 0, "Expecting 'delay_seconds' to be non-negative"),
		require(t.GetIntervalSeconds() >= 0, "Expecting 'interval_seconds' to be non-negative"),
		require(t.GetTimeoutSeconds() >= 0, "Expecting 'timeout_seconds' to be non-negative"),
	)
}

func validateProbe(c *mesos.CommandInfo, capital string) error {
	if c.Value == nil {
		kind := "'executable path'"
		if c.GetShell() {
			kind = "'shell command'"
		}
		return mesos.Errorf("Command %s must contain %s", strings.ToLower(capital), kind)
	}
	return prefixed(capital+"'s `CommandInfo` is invalid: ", validateCommand(c))
}

// validateHealthCheck validates a health check. A nil check is valid.
func validateHealthCheck(h *mesos.HealthCheck) error {
	if h == nil {
		return nil
	}
	field, present := payload(h, h.GetType())
	switch {
	case h.Type == nil:
		return mesos.Error("HealthCheck must specify 'type'")
	case h.GetType() == mesos.HealthCheck_UNKNOWN:
		return mesos.Errorf("'%s' is not a valid health check type", h.GetType())
	case !present:
		return mesos.Errorf("Expecting '%s' to be set for %s health check", field, h.GetType())
	}
	switch http := h.GetHttp(); h.GetType() {
	case mesos.HealthCheck_COMMAND:
		if err := validateProbe(h.Command, "Health check"); err != nil {
			return err
		}
	case mesos.HealthCheck_HTTP:
		if scheme := http.GetScheme(); http.Scheme != nil && scheme != "http" && scheme != "https" {
			return mesos.Errorf("Unsupported HTTP health check scheme: '%s'", scheme)
		}
		if http.Path != nil && !strings.HasPrefix(http.GetPath(), "/") {
			return mesos.Errorf("The path '%s' of HTTP health check must start with '/'", http.GetPath())
		}
	}
	if !(h.GetGracePeriodSeconds() >= 0) {
		return mesos.Error("Expecting 'grace_period_seconds' to be non-negative")
	}
	for _, other := range h.GetFurther() {
		if err := validateHealthCheck(other); err != nil {
			return err
		}
	}
	return validateTiming(h)
}

// validateCheck validates a check. A nil check is valid.
func validateCheck(c *mesos.CheckInfo) error {
	if c == nil {
		return nil
	}
	field, present := payload(c, c.GetType())
	switch path := c.GetHttp().GetPath(); {
	case c.Type == nil:
		return mesos.Error("CheckInfo must specify 'type'")
	case c.GetType() == mesos.CheckInfo_UNKNOWN:
		return mesos.Errorf("'%s' is not a valid check type", c.GetType())
	case !present || c.GetType() == mesos.CheckInfo_COMMAND && c.GetCommand().Command == nil:
		return mesos.Errorf("Expecting '%s' to be set for %s check", field, c.GetType())
	case c.GetType() == mesos.CheckInfo_HTTP && c.GetHttp().Path != nil && !strings.HasPrefix(path, "/"):
		return mesos.Errorf("The path '%s' of HTTP check must start with '/'", path)
	case c.GetHttp().GetScheme() != "http" && c.GetHttp().GetScheme() != "https":
		return mesos.Errorf("Unsupported HTTP check scheme: '%s'", c.GetHttp().GetScheme())
	case c.GetSecond().GetSecond() != nil:
		return mesos.Error("A task can have at most two checks")
	case c.GetType() == mesos.CheckInfo_COMMAND:
		if err := validateProbe(c.GetCommand().GetCommand(), "Check"); err != nil {
			return err
		}
	}
	return cmp.Or(validateTiming(c), validateCheck(c.GetSecond()))
}
