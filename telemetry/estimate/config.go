package estimate

import "time"

// Config configures a Node and the estimators that read it. Durations are rounded up to whole steps.
type Config struct {
	Step    time.Duration // interval over which samples are averaged [5m]
	Horizon time.Duration // how far ahead the peak is predicted [1h]
	Target  float64       // acceptable fraction of predictions that are too low [0.01]
	Warm    time.Duration // a task with less history than this is assumed to use its full limit [30m]
	Fixed   Amounts       // amount that the "fixed" estimator reports as unused
}

// MeanRetention is how long a Node retains the mean usage of each step.
const MeanRetention = 24 * time.Hour

// PeakRetention is how long a Node retains peak usage.
const PeakRetention = 7 * 24 * time.Hour

func (c Config) withDefaults() Config {
	if c.Step <= 0 {
		c.Step = 5 * time.Minute
	}
	c.Step = min(c.Step, MeanRetention/4)
	if c.Horizon <= 0 {
		c.Horizon = time.Hour
	}
	if !(c.Target > 0 && c.Target < 1) {
		c.Target = 0.01
	}
	if c.Warm <= 0 {
		c.Warm = 30 * time.Minute
	}
	return c
}

// steps converts d to a number of steps, rounding up. The result is at least 1.
func (c Config) steps(d time.Duration) int {
	return max(1, int((d+c.Step-1)/c.Step))
}
