package app

import "encoding/json"

// TaskCheck is looked at by the agents, and has no effect.
type TaskCheck struct {
	HTTP *struct {
		PortIndex *int   `json:"portIndex"`
		Port      *int   `json:"port"`
		Path      string `json:"path"`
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
