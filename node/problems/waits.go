package problems

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"
)

const (
	// skipGrace is how long a run may continue after it has made its schedule skip another.
	skipGrace = time.Minute
	// drainTimeout is how long a drain may last beyond the deadline that its request names. It covers the default
	// deadline, and the tasks' grace periods.
	drainTimeout = 15 * time.Minute
)

// RunWait describes a job's run that cannot launch its tasks.
type RunWait struct {
	Run, Cause string // Run is "" if none waits
	Remedy     string // set if the cluster's nodes or quotas rule the run out
	Final      bool   // no autoscaler may change that either
	Revocable  bool
	Progress   string // changes whenever the run advances
}

// SkippedRuns describes the scheduled runs that a job has skipped since it last ran.
type SkippedRuns struct {
	Since   time.Time // zero if there are none
	Cause   string
	Blocker string // the unfinished run that keeps the others from starting, or ""
	Node    string // an unreachable node that Blocker waits for, or ""
}

// checkJobWaits reports at most one problem for each job. A run that cannot start also explains the skipped ones.
func (f *findings) checkJobWaits(s *Snapshot) {
	for _, j := range s.Jobs {
		switch {
		case j.Wait.Final:
			f.addRunWait(JobUnplaceable, j)
		case !j.Skipped.Since.IsZero():
			f.addSkippedRuns(j)
		case j.Wait.Run != "":
			p := f.addRunWait(JobWaiting, j)
			p.part = j.Wait.Progress
			p.grace = stallTimeout
			if j.Wait.Revocable { // it has asked for idle resources only
				p.Severity = Info
			}
		}
	}
}

func (f *findings) addRunWait(kind Kind, j Job) *Problem {
	p := f.addf(kind, j.ID, "run %s is %s", j.Wait.Run, j.Wait.Cause)
	p.Remedy = cmp.Or(j.Wait.Remedy, p.Remedy) +
		Remedyf("; the run keeps its definition, so stop it with `muster job stop %s %s` after a change", j.ID, j.Wait.Run)
	return p
}

func (f *findings) addSkippedRuns(j Job) {
	skipped := j.Skipped
	if skipped.Blocker == "" {
		f.add(JobSkipped, j.ID, skipped.Cause).Since = skipped.Since
		return
	}

	cause := fmt.Sprintf("no run has started since one was due at %s, because run %s has not finished and the "+
		"concurrency policy is FORBID", formatTime(skipped.Since), skipped.Blocker)
	remedy := Remedyf("see `muster job logs %s %s`; if it hangs, run `muster job stop %[1]s %[2]s`, "+
		"and set maxRunTimeSeconds", j.ID, skipped.Blocker)
	if j.Wait.Run == skipped.Blocker {
		cause += "; that run is " + j.Wait.Cause
		remedy = cmp.Or(j.Wait.Remedy, JobWaiting.remedy(j.ID))
	}
	if skipped.Node != "" {
		cause += "; it may still be running on the unreachable node " + skipped.Node
		remedy = Remedyf("bring the node back; if it is off for good, have an admin run `muster node gone %s`", skipped.Node)
	}

	p := f.add(JobSkipped, j.ID, cause)
	p.Remedy = remedy
	p.Since = skipped.Since
	p.grace = skipGrace
}

// checkDrains reports a drain that waits for a replacement without a node, or that its deadline has not ended. The
// service's owner sees that service's own problem.
func (f *findings) checkDrains(s *Snapshot) {
	blockers := map[string][]Service{}
	for _, service := range s.Services {
		for _, agent := range service.BlockedDrains {
			blockers[agent] = append(blockers[agent], service)
		}
	}

	for _, n := range s.Nodes {
		if n.State != "draining" {
			continue
		}
		if waiting := blockers[n.Agent]; len(waiting) > 0 {
			f.addNode(DrainStalled, n, "it waits for a replacement of %s: %s", waiting[0].ID, waiting[0].Why)
		} else if !n.DrainDue.IsZero() && s.Time.Sub(n.DrainDue) > drainTimeout {
			p := f.addNode(DrainStalled, n, "its deadline has passed, but some tasks or operations have not ended, "+
				"or their frameworks have not acknowledged that")
			p.Remedy = Remedyf("see `muster task list --node %s` and `muster framework list`; to end their grace periods, "+
				"run `muster node drain %[1]s --max-grace 0s`", p.Subject.Name)
		}
	}
}

// checkExposure reports a missing ingress node to the admins. A group's users do not see that problem, so each exposed
// service has a secondary one.
func (f *findings) checkExposure(s *Snapshot) {
	var unserved []string
	for _, service := range s.Services {
		if service.Unserved != "" && service.Condition != "stopped" {
			p := f.addf(ServiceNotExposed, service.ID, "no node is an ingress node, so nothing serves %s", service.Unserved)
			p.Secondary = true
			unserved = append(unserved, service.ID)
		}
	}

	exposed := max(len(unserved), s.unservedInReports())
	if exposed == 0 {
		return
	}
	p := f.addf(NoIngressNode, s.Name, "no node is an ingress node, but services are exposed (%d)", exposed)
	p.Remedy = s.ingressRemedy()
	if len(unserved) > 0 {
		p.Cause += ", such as " + slices.Min(unserved)
	}
}

// checkRouteCertificates repeats the ingress nodes' problems with a host's certificate for the services that expose the
// host, because a group's users do not see the problems of nodes.
func (f *findings) checkRouteCertificates(s *Snapshot) {
	causes := map[string]string{}
	for _, r := range s.currentReports() {
		maps.Copy(causes, r.Network.Certificates)
	}

	for _, service := range s.Services {
		for host, secret := range service.ExposedHosts {
			if causes[host] == "" || service.Condition == "stopped" {
				continue
			}
			p := f.add(ServiceCertificate, service.ID, causes[host])
			p.part = host
			p.Secondary = true
			if secret != "" {
				p.Remedy = Remedyf("store a valid certificate and its key with `muster secret set %s --from-file FILE`, "+
					"or with `muster compose up` if a project has that file", secret)
			}
		}
	}
}

// unservedInReports returns the nodes' count of exposed services, which covers all frameworks. It returns 0 if a node
// may be an ingress node.
func (s *Snapshot) unservedInReports() (exposed int) {
	reporting := 0
	for _, r := range s.currentReports() {
		if r.Network.Ingress {
			return 0
		}
		exposed = max(exposed, r.Network.Exposed)
		reporting++
	}
	if reporting != len(s.Nodes) {
		return 0
	}
	return exposed
}
