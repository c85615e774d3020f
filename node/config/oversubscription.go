package config

import (
	"fmt"
	"math"
	"strconv"

	"muster/node/agent/oversubscribe"
	"muster/node/config/setting"
	"muster/offers/protocol"
	"muster/offers/resource"
	"muster/telemetry/estimate"
	"muster/telemetry/qos"
)

// onOff parses an on/off setting. If value is "", it returns the default given in the parameter unset.
func onOff(name, value string, unset bool) (on bool, err error) {
	if value == "" {
		return unset, nil
	}
	if on, err = setting.ParseBool(value); err != nil {
		return false, fmt.Errorf("%w: %s: %q must be on or off", ErrConfig, name, value)
	}
	return on, nil
}

// OversubscriptionMode parses the setting oversubscription.
func (c Config) OversubscriptionMode() (protocol.Oversubscribed_Mode, error) {
	if c.Oversubscription == "auto" {
		return protocol.Oversubscribed_AUTO, nil
	}
	on, err := onOff("oversubscription", c.Oversubscription, false)
	if on {
		return protocol.Oversubscribed_ON, nil
	}
	return protocol.Oversubscribed_OFF, err
}

// OversubscriptionConfig returns the configuration for offering unused resources as revocable.
func (c Config) OversubscriptionConfig() (oversubscribe.Config, error) {
	mode, err := c.OversubscriptionMode()
	if err != nil {
		return oversubscribe.Config{}, err
	}
	protect, err := onOff("qos", c.QoS, true)
	if err != nil {
		return oversubscribe.Config{}, err
	}
	fixed, err := c.fixed()
	if err != nil {
		return oversubscribe.Config{}, err
	}
	if _, err := estimate.NewByName(c.Estimator, estimate.Config{Fixed: fixed}); err != nil {
		return oversubscribe.Config{}, fmt.Errorf("%w: oversubscription_estimator: %w", ErrConfig, err)
	}
	for name, v := range map[string]float64{
		"oversubscription_target": c.EstimateTarget, "qos_memory_high": c.MemoryHigh,
	} {
		if !(v >= 0 && v < 1) {
			return oversubscribe.Config{}, fmt.Errorf("%w: %s: %v must be at least 0 and less than 1", ErrConfig, name, v)
		}
	}
	margin, err := amount("oversubscription_margin", c.RevocableMargin, "fraction of at least 0 and less than 1", 1)
	if err != nil {
		return oversubscribe.Config{}, err
	}
	memory, err := amount("oversubscription_mem_share", c.RevocableMem, "fraction of at least 0 and less than 1", 1)
	if err != nil {
		return oversubscribe.Config{}, err
	}
	system, err := amount("oversubscription_system_cpus", c.SystemCPUs, "number of CPUs; omit it to measure them automatically", math.Inf(1))
	if err != nil {
		return oversubscribe.Config{}, err
	}
	return oversubscribe.Config{
		Off:   mode == protocol.Oversubscribed_OFF,
		NoQoS: !protect, Estimator: c.Estimator, Margin: margin, MemShare: memory, Grow: c.RevocableInterval, System: system,
		Estimate: estimate.Config{Step: c.EstimateStep, Horizon: c.EstimateHorizon, Target: c.EstimateTarget, Warm: c.EstimateWarm, Fixed: fixed},
		QoS:      qos.Config{MemoryHigh: c.MemoryHigh, Cooldown: c.CorrectionInterval},
	}, nil
}

// fixed returns the revocable resources that the "fixed" estimator offers.
func (c Config) fixed() (revocable estimate.Amounts, err error) {
	const field = "oversubscription_fixed"
	if named := c.Estimator == "fixed"; named != (c.EstimateFixed != "") {
		if named {
			return revocable, fmt.Errorf(`%w: %s: expecting the amount that the fixed estimator offers, such as "cpus:2;mem:1024"`, ErrConfig, field)
		}
		return revocable, fmt.Errorf("%w: %s: requires oversubscription_estimator: fixed", ErrConfig, field)
	}
	set, err := resource.Parse(c.EstimateFixed)
	if err != nil {
		return revocable, fmt.Errorf("%w: %s: %w", ErrConfig, field, err)
	}
	if rest := set.Without("cpus", "mem"); !rest.Empty() || !set.Plain() {
		return revocable, fmt.Errorf("%w: %s: %s: only unreserved cpus and mem are allowed", ErrConfig, field, c.EstimateFixed)
	}
	revocable[estimate.CPU] = float64(set.Scalar("cpus")) / resource.Milli
	revocable[estimate.Mem] = float64(set.Scalar("mem")) / resource.Milli * (1 << 20)
	return revocable, nil
}

// amount parses a setting that is a non-negative number. It returns nil if the setting is unset, so that the caller can
// distinguish that case from 0.
func amount(name, value, what string, below float64) (*float64, error) {
	if value == "" {
		return nil, nil
	}
	v, err := strconv.ParseFloat(value, 64)
	if err != nil || !(v >= 0 && v < below) {
		return nil, fmt.Errorf("%w: %s: %q is not a %s", ErrConfig, name, value, what)
	}
	return &v, nil
}
