package services

import (
	"fmt"
	"math"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/runner/driver"
)

// An update is self-blocked if no instance may stop before its successor is stable, and only the resources of an old
// instance could make room for that successor. The usual causes are a fixed host port, full nodes and a full quota.

// unblockUpdate stops one instance of a self-blocked update if the strategy tolerates that. minimumHealthCapacity is
// normally rounded up, but here any value below 1 lets one of several instances stop.
func (u updater) unblockUpdate(c *census) {
	t := u.openTrial()
	if t == nil || len(c.outdated) == 0 || u.starts() == 0 || u.inCanary() {
		return
	}
	if c.floor(u.Service) < u.Active.Instances {
		return // instances already stop first
	}

	next := u.now.Add(placementGrace) // no event announces that another service has freed resources
	if due := u.idleSince().Add(placementGrace); u.now.Before(due) && !t.stopsFirst {
		next = due
	} else if u.awaitsOnlyOffers() && u.newBudget(c).spare == 0 {
		u.blocker = u.findBlocker(u.takeCensus(u.now))
	}
	u.recheck = driver.Earliest(u.recheck, next)

	i := u.blocker
	if i == nil || u.Active.UpgradeStrategy.MinimumHealthCapacity >= 1 || u.Active.Instances < 2 {
		return
	}
	u.blocker = nil
	if !u.awaitsImages(c, i) {
		t.stopsFirst = true
		u.kill(u.now, i)
		u.changed[u.id] = true
	}
}

// findBlocker returns an outdated instance in whose place a new one could start, or nil.
func (u updater) findBlocker(c *census) *Instance {
	machines := map[string]placement.Machine{}
	for _, m := range u.policy.Unoffered() {
		machines[m.Node().Agent] = m
	}

	lacksQuota := u.policy.QuotaShortage(u.id, u.nextCharge()) != ""
	for _, i := range c.firstToKill(u.Service, c.outdated) {
		// A node without any free resources sends no offer that could be refused.
		if refusal, refused := u.refusals[i.Agent]; refused && !refusal.IsShortage() && !lacksQuota {
			continue
		}
		growth := placement.QuotaCost(u.Active).Max(i.Cost).Sub(i.Cost)
		if u.policy.QuotaShortage(u.id, growth) != "" {
			continue
		}
		m, known := machines[i.Agent]
		if known && u.coversStop(i) && m.FitsInPlaceOf(u.Active, u.definitionOf(i), i.Ports) {
			return i
		}
	}
	return nil
}

func (sv *Service) describeSelfBlocked() *Verdict {
	cause := "a new instance fits only in place of an old one, as on " + sv.blocker.Host
	if shortage := sv.policy.QuotaShortage(sv.id, sv.nextCharge()); shortage != "" {
		cause = "a new instance fits only in place of an old one (" + shortage + ")"
	} else if refusal, refused := sv.refusals[sv.blocker.Agent]; refused {
		cause += " (" + refusal.Text + ")"
	}
	cause += ", but minimumHealthCapacity lets none stop first"

	n := float64(sv.Active.Instances)
	setting := fmt.Sprintf("upgradeStrategy.minimumHealthCapacity to %g", math.Floor((n-1)/n*1000)/1000)
	if sv.App.ComposeName() != "" {
		setting = "deploy.update_config.order to stop-first"
	}
	remedy := "set " + setting + " to replace one instance at a time, or make room for one more"
	if sv.App.ComposeName() == "" && sv.App.Autoscale == nil { // a service from `run -d` has no file to edit
		remedy += fmt.Sprintf(" with `muster service scale %s %d`, and scale back afterward", sv.id, sv.Active.Instances-1)
	}
	return &Verdict{Kind: FailureSelfBlocked, Cause: cause, Remedy: remedy}
}
