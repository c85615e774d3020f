package placement

import (
	"math"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"muster/node/frameworks/app"
	"muster/offers/mesos"
)

// healthCheck has the agent do what Marathon's leader did over the network. The first check holds the others.
func healthCheck(a *app.App, i *Instance) *mesos.HealthCheck {
	var all []*mesos.HealthCheck
	for _, h := range a.HealthChecks {
		all = append(all, oneHealthCheck(a, i, h))
	}
	if len(all) == 0 {
		return nil
	}
	all[0].Further, all[0].LeaveRunning = all[1:], proto.Bool(true)
	return all[0]
}

func oneHealthCheck(a *app.App, i *Instance, h app.HealthCheck) *mesos.HealthCheck {
	c := &mesos.HealthCheck{
		IntervalSeconds: &h.Interval, TimeoutSeconds: &h.Timeout, GracePeriodSeconds: &h.GracePeriod, DelaySeconds: &h.Delay,
		ConsecutiveFailures: proto.Uint32(uint32(h.MaxFailures) + 1),
	}
	if h.MaxFailures == 0 {
		c.ConsecutiveFailures = proto.Uint32(math.MaxUint32)
	}
	protocol, byAgent := strings.CutPrefix(h.Protocol, "MESOS_")
	if byAgent || protocol == "COMMAND" {
		c.ConsecutiveFailures = proto.Uint32(max(uint32(h.MaxFailures), 1))
	} else {
		c.DelaySeconds = proto.Float64(0)
	}
	var family *mesos.NetworkInfo_Protocol
	if h.IPProtocol == "IPv6" {
		family = mesos.NetworkInfo_IPv6.Enum()
	}
	port := checkedPort(a, i, h, !byAgent)
	switch protocol {
	case "COMMAND":
		c.Type, c.Command = mesos.HealthCheck_COMMAND.Enum(), &mesos.CommandInfo{Value: &h.Command.Value}
	case "TCP":
		c.Type, c.Tcp = mesos.HealthCheck_TCP.Enum(), &mesos.HealthCheck_TCPCheckInfo{Port: &port, Protocol: family}
	default:
		c.Type = mesos.HealthCheck_HTTP.Enum()
		c.Http = &mesos.HealthCheck_HTTPCheckInfo{Port: &port, Path: &h.Path, Scheme: proto.String(strings.ToLower(protocol)), Protocol: family}
	}
	return c
}

// checkedPort is the one on which an instance is asked, in its own network. Marathon's leader asked over the host's:
// a port that is named for it may be one of the host that leads to another.
func checkedPort(a *app.App, i *Instance, h app.HealthCheck, byLeader bool) uint32 {
	switch {
	case h.Port != nil:
		if n := slices.Index(i.Ports, uint64(*h.Port)); byLeader && n >= 0 {
			return uint32(innerPort(a, i, n))
		}
		return uint32(*h.Port)
	case h.PortIndex != nil:
		return uint32(innerPort(a, i, *h.PortIndex))
	}
	return 0
}

// check is the one besides its health checks that a task may have.
func check(a *app.App, i *Instance) *mesos.CheckInfo {
	if c := readinessCheck(a, i); c != nil {
		return c
	}
	c, err := a.TaskCheck()
	if c == nil || err != nil { // it was valid when it was defined
		return nil
	}
	out := &mesos.CheckInfo{DelaySeconds: &c.Delay, IntervalSeconds: &c.Interval, TimeoutSeconds: &c.Timeout}
	given, index := c.Where()
	port := func() *uint32 {
		if given != nil {
			return proto.Uint32(uint32(*given))
		}
		return proto.Uint32(uint32(innerPort(a, i, index)))
	}
	switch {
	case c.Exec != nil:
		out.Type, out.Command = mesos.CheckInfo_COMMAND.Enum(), &mesos.CheckInfo_Command{Command: execCommand(c.Exec, false)}
	case c.TCP != nil:
		out.Type, out.Tcp = mesos.CheckInfo_TCP.Enum(), &mesos.CheckInfo_Tcp{Port: port()}
	default:
		out.Type, out.Http = mesos.CheckInfo_HTTP.Enum(), &mesos.CheckInfo_Http{Port: port(), Path: &c.HTTP.Path}
	}
	return out
}

// readinessCheck has the agent ask, and tell what is answered.
func readinessCheck(a *app.App, i *Instance) *mesos.CheckInfo {
	if len(a.ReadinessChecks) == 0 {
		return nil
	}
	r := a.ReadinessChecks[0]
	n := slices.IndexFunc(declaredPorts(a), func(d declared) bool { return d.name == r.PortName })
	return &mesos.CheckInfo{
		Type: mesos.CheckInfo_HTTP.Enum(), DelaySeconds: proto.Float64(0), IntervalSeconds: &r.Interval, TimeoutSeconds: &r.Timeout,
		Http: &mesos.CheckInfo_Http{Port: proto.Uint32(uint32(innerPort(a, i, n))), Path: &r.Path},
	}
}
