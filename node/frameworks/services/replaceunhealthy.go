package services

import (
	"fmt"
	"math"
	"strconv"
	"time"

	"muster/offers/mesos"
)

// The agents say which instances have failed their health checks too often, and leave them running. Others take their
// places a few at a time, never below the floor of an update: when all fail at once it is seldom their own fault.

// noPlace is how long a substitute waits for a place before one of those that fail makes room: a port of the
// node's that both need, or a full cluster.
const noPlace = time.Minute

// atATime is how many instances are replaced at once because of their health.
func atATime(instances int) int { return max(1, int(math.Ceil(float64(instances)/10))) }

// substitutes are how many instances run beyond those wanted, so that failing ones can end without falling
// below the floor.
func (sv *Service) substitutes(p population) int {
	n := sv.Active.Instances
	floor, top := bounds(sv.Active)
	if floor < n {
		return 0 // some may end before others start
	}
	return min(len(p.failing), atATime(n), top-n, n)
}

// fails: an instance is to be replaced for its health.
func (sv *Service) fails() bool {
	for _, i := range sv.Instances {
		if i.Failing {
			return true
		}
	}
	return false
}

// failed chooses those that may end now for their health alone.
func (sv *Service) failed(now time.Time, p population) []*Instance {
	n, few := sv.Active.Instances, atATime(sv.Active.Instances)
	floor, _ := bounds(sv.Active)
	coming := p.ending
	for _, i := range p.fresh {
		if !i.runs() || i.Healthy == nil {
			coming++
		}
	}
	missing := max(0, n-len(p.old)-len(p.fresh)-len(p.failing))
	most := min(sv.ready(p.fresh)+sv.ready(p.old)+len(p.failing)-floor, few-coming-missing)
	if room := sv.makesRoom(); most <= 0 && coming == 0 && !room.IsZero() && !now.Before(room) && (missing == 0 || len(p.failing) <= few) {
		most = 1
	}
	return sv.choose(p.failing, most)
}

// makesRoom is when one that fails ends for want of a place for another, if nothing has started by then; zero: never.
func (sv *Service) makesRoom() time.Time {
	if sv.starts == 0 || !sv.fails() {
		return time.Time{}
	}
	if sv.madeRoom.After(sv.since) {
		return sv.madeRoom.Add(noPlace)
	}
	return sv.since.Add(noPlace)
}

// endUnhealthy ends an instance that fails its health checks, and says so.
func (s *Scheduler) endUnhealthy(now time.Time, sv *Service, i *Instance) {
	sv.madeRoom = now
	sv.LastFailure = &Failure{
		Task: i.Task, Agent: i.Agent, Host: i.Host, State: mesos.TaskState_TASK_KILLED.String(), Message: i.Cause, Version: i.Version, Time: now,
	}
	s.storeService(sv)
	c := *i
	s.emit(Event{Type: "unhealthy_instance_kill_event", Instance: &c, Message: i.Cause})
	s.end(now, i)
}

// observe takes what a status says of an instance's health.
func (s *Scheduler) observe(now time.Time, i *Instance, status *mesos.TaskStatus) {
	h := status.Healthy
	if h == nil {
		return
	}
	if i.Healthy == nil || *h != *i.Healthy {
		i.Healthy, i.Since = h, now
		s.emit(healthChanged(i))
	}
	if *h {
		i.Failing, i.Failures, i.Cause = false, 0, ""
		return
	}
	if status.GetMessage() != "" {
		i.Cause = status.GetMessage()
	}
	for _, l := range status.GetLabels().GetLabels() {
		switch l.GetKey() {
		case "kill_task":
			i.Failing = i.Failing || l.GetValue() == "true"
		case "consecutive_failures":
			if n, err := strconv.Atoi(l.GetValue()); err == nil && n != i.Failures {
				i.Failures = n
				c := *i
				s.emit(Event{Type: "failed_health_check_event", Instance: &c, Message: i.Cause})
			}
		}
	}
}

// Unhealthy says how a service of so many instances deals with those that fail their health checks, "" for none.
func Unhealthy(failing, instances int, cause string) string {
	if failing == 0 {
		return ""
	}
	text := fmt.Sprintf("%d unhealthy", failing)
	if n := atATime(instances); failing > n {
		text += fmt.Sprintf(", replaced %d at a time", n)
	}
	if cause != "" {
		text += ": " + cause
	}
	return text
}
