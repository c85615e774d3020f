package app

import "encoding/json"

// HealthCheck is a health check of an app. The agents run it, whatever its protocol.
type HealthCheck struct {
	Protocol      string   `json:"protocol" enum:"HTTP HTTPS TCP COMMAND MESOS_HTTP MESOS_HTTPS MESOS_TCP"`
	Path          string   `json:"path,omitempty"`
	Command       *Command `json:"command,omitempty"`
	PortIndex     *int     `json:"portIndex,omitempty"`
	Port          *int     `json:"port,omitempty"`
	GracePeriod   float64  `json:"gracePeriodSeconds"`
	Interval      float64  `json:"intervalSeconds"`
	Timeout       float64  `json:"timeoutSeconds"`
	MaxFailures   int      `json:"maxConsecutiveFailures"`
	Delay         float64  `json:"delaySeconds"`
	IgnoreHTTP1xx bool     `json:"ignoreHttp1xx"`
	IPProtocol    string   `json:"ipProtocol,omitempty" enum:"IPv4 IPv6"`
}

// Command is a command line for /bin/sh.
type Command struct {
	Value string `json:"value"`
}

// ReadinessCheck decides when a new instance counts as ready during a deployment.
type ReadinessCheck struct {
	Name         string  `json:"name"`
	Protocol     string  `json:"protocol" enum:"HTTP HTTPS"`
	Path         string  `json:"path"`
	PortName     string  `json:"portName"`
	Interval     float64 `json:"intervalSeconds"`
	Timeout      float64 `json:"timeoutSeconds"`
	Statuses     []int   `json:"httpStatusCodesForReady"`
	PreserveLast bool    `json:"preserveLastResponse"`
}

// TaskCheck is a check whose result is reported but has no effect on the instance.
type TaskCheck struct {
	HTTP *struct {
		PortIndex *int   `json:"portIndex"`
		Port      *int   `json:"port"`
		Path      string `json:"path"`
		Scheme    string `json:"scheme" enum:"HTTP HTTPS"`
	} `json:"http"`
	TCP *struct {
		PortIndex *int `json:"portIndex"`
		Port      *int `json:"port"`
	} `json:"tcp"`
	Exec     *Exec   `json:"exec"`
	Interval float64 `json:"intervalSeconds"`
	Timeout  float64 `json:"timeoutSeconds"`
	Delay    float64 `json:"delaySeconds"`
}

// TaskCheck reads the App's, nil for none.
func (a *App) TaskCheck() (*TaskCheck, error) {
	if len(a.Check) == 0 {
		return nil, nil
	}
	c := &TaskCheck{Interval: 60, Timeout: 20, Delay: 15}
	return c, json.Unmarshal(a.Check, c)
}

func (c *TaskCheck) kinds() (n int) {
	for _, there := range []bool{c.HTTP != nil, c.TCP != nil, c.Exec != nil} {
		if there {
			n++
		}
	}
	return n
}

// Where is the port that is asked, or, if that is nil, the place of one among the App's.
func (c *TaskCheck) Where() (port *int, index int) {
	var at *int
	switch {
	case c.HTTP != nil:
		port, at = c.HTTP.Port, c.HTTP.PortIndex
	case c.TCP != nil:
		port, at = c.TCP.Port, c.TCP.PortIndex
	}
	if at != nil {
		index = *at
	}
	return port, index
}

func (a *App) validateCheck(e *Errors) {
	c, err := a.TaskCheck()
	switch {
	case err != nil:
		e.add("/check", "%v", err)
	case c == nil:
	case len(a.ReadinessChecks) > 0:
		e.add("/check", "cannot be used together with readinessChecks: a task has one check")
	case c.kinds() != 1:
		e.add("/check", "must have one of http, tcp, exec")
	case c.Interval <= 0 || c.Timeout < 0 || c.Delay < 0:
		e.add("/check", "times must not be negative, and the interval more than 0")
	case c.Exec != nil:
		c.Exec.validate("/check/exec", e)
	default:
		port, index := c.Where()
		if port == nil && (index < 0 || index >= a.Ports()) {
			e.add("/check", "portIndex %d is not that of one of the %d ports", index, a.Ports())
		}
	}
}
