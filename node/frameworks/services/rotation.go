package services

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/netmap/mapdelay"
	"muster/offers/extension/tasklabel"
	"muster/offers/mesos"
)

// This file decides how instances enter and leave rotation. The agents carry it out; see node/agent/traffic.

const (
	// drainTimeout limits how long a stopping instance may take to finish its requests.
	drainTimeout = time.Minute
	// residentDrainTimeout is the limit for an instance with persistent volumes. Its replacement cannot start until it
	// has stopped, and its replication streams never finish.
	residentDrainTimeout = 10 * time.Second
)

// drainPolicy returns the kill policy for an instance, or nil if the task's own policy is sufficient.
func (s *state) drainPolicy(i *Instance) *mesos.KillPolicy {
	a := s.App(i.Service)
	if a == nil || a.HasCustomExecutor() {
		return nil
	}
	delay := a.EffectiveShutdownDelay() // the service may have been exposed or given a delay after the task started
	var timeout time.Duration
	// If no other instance can accept new connections, waiting would only prolong the outage.
	if a.ShutdownDelay <= 0 && (a.Instances > 0 || a.IsGlobal()) && !i.Failing && !i.Started.IsZero() &&
		s.services[i.Service].canTakeOver(a, i) {
		timeout = drainTimeout
		if a.IsResident() {
			timeout = residentDrainTimeout
		}
		mayListen := i.OpenPorts > 0 || HasHealthChecks(a)
		if delay == 0 && mayListen && s.networkMapIsBatched() {
			delay = definition.DefaultShutdownDelay
		}
		if delay > 0 || mayListen {
			delay += s.networkMapLag().Seconds()
		}
	}
	if delay == 0 && timeout == 0 {
		return nil
	}
	return &mesos.KillPolicy{ShutdownDelay: optionalDuration(seconds(delay)), DrainTimeout: optionalDuration(timeout)}
}

func optionalDuration(d time.Duration) *mesos.DurationInfo {
	if d == 0 {
		return nil
	}
	return &mesos.DurationInfo{Nanoseconds: new(d.Nanoseconds())}
}

// networkMapIsBatched reports whether the cluster is so large that nodes may still use a stopping instance after its
// agent's quiet period.
func (s *state) networkMapIsBatched() bool {
	return len(s.policy.Agents()) > mapdelay.SmallCluster
}

// networkMapLag returns how much longer some nodes may use the previous leader's network map.
func (s *state) networkMapLag() time.Duration {
	if s.policy.MapIsPaused() {
		return mapdelay.MaxFailoverLag
	}
	elapsed := s.lastSettled.Sub(s.tookOver).Abs()
	if elapsed >= mapdelay.MaxFailoverLag {
		return 0
	}
	return max(0, mapdelay.For(len(s.policy.Agents())).FailoverLag-elapsed)
}

// canTakeOver reports whether a ready instance can get the new connections of a stopping one.
func (sv *Service) canTakeOver(a *definition.App, stopping *Instance) bool {
	if slices.ContainsFunc(a.Publish, func(p definition.Published) bool { return p.Nodes == definition.InstanceNodes }) {
		return slices.ContainsFunc(sv.placed.OnAgent[stopping.Agent], sv.ready)
	}
	for _, i := range sv.Instances {
		if sv.ready(i) {
			return true
		}
	}
	return false
}

// countOpenPorts returns how many ports the serving instances have opened. It takes the minimum, so that one node's
// report cannot keep other instances out of rotation.
func (sv *Service) countOpenPorts() (n int) {
	for ports, instances := range sv.byOpenPorts {
		for i := range instances {
			if n != 0 && n <= ports {
				break
			}
			if sv.ready(i) {
				n = ports
			}
		}
	}
	return n
}

// recordOpenPorts updates byOpenPorts. ports is 0 for an instance that has been removed.
func (sv *Service) recordOpenPorts(i *Instance, ports int) {
	if sv.byOpenPorts[ports][i] {
		return
	}
	for n, instances := range sv.byOpenPorts {
		delete(instances, i)
		if len(instances) == 0 {
			delete(sv.byOpenPorts, n)
		}
	}
	if ports > 0 {
		instances := sv.byOpenPorts[ports]
		setKey(&instances, i, true)
		setKey(&sv.byOpenPorts, ports, instances)
	}
}

// addListeningLabel keeps a task without health checks out of rotation until it listens like the serving instances.
func (sv *Service) addListeningLabel(labels map[string]string, a *definition.App) {
	if !HasHealthChecks(a) && !a.HasCustomExecutor() {
		labels[tasklabel.AwaitPorts] = strconv.Itoa(sv.openPorts)
	}
}

// killPolicy adds the grace period of a stopped Compose service to an instance's drainPolicy.
func (s *state) killPolicy(i *Instance) *mesos.KillPolicy {
	p, a := s.drainPolicy(i), s.App(i.Service)
	if grace := optionsOf(a).GracePeriod; grace != nil && a.Instances == 0 && !a.CountIsManaged() {
		p = cmp.Or(p, &mesos.KillPolicy{})
		p.GracePeriod = &mesos.DurationInfo{Nanoseconds: new(grace.Nanoseconds())}
	}
	return p
}
