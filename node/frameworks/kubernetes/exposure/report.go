package exposure

import (
	"cmp"
	"context"
	"fmt"
	"hash/crc32"
	"maps"
	"net/http"
	"slices"
	"time"

	"muster/node/frameworks/kubernetes/kubeapi"
)

const (
	// rewriteInterval is how long a status that another client has overwritten is left alone. Two controllers would
	// otherwise keep each other busy.
	rewriteInterval = time.Minute
	eventInterval   = 10 * time.Minute // between attempts to create an event again, because events expire
	failureGrace    = 30 * time.Second // how long a failure must last to be a problem
	maxMessages     = 10
)

// reporter writes statuses and events.
type reporter struct {
	api     kubeapi.Client
	written map[subject]writtenStatus
	events  map[finding]time.Time
}

type writtenStatus struct {
	addresses []address
	at        time.Time
}

func (c *Controller) reportLoop(ctx context.Context, planned <-chan struct{}) {
	r := reporter{c.cfg.API, map[subject]writtenStatus{}, map[finding]time.Time{}}
	for retry := (<-chan time.Time)(nil); await(ctx, planned, retry); {
		c.mu.Lock()
		p := c.latest
		c.mu.Unlock()
		err := cmp.Or(r.writeStatuses(ctx, p.statuses), r.createEvents(ctx, p.findings))
		if retry = nil; err != nil {
			retry = time.After(resyncInterval)
		}
		c.mu.Lock()
		c.writeFailure.record(err)
		c.mu.Unlock()
	}
}

// writeStatuses also clears the status of objects that muster no longer serves. It continues after a failure.
func (r reporter) writeStatuses(ctx context.Context, statuses map[subject]statusChange) (err error) {
	for s, last := range r.written {
		if _, served := statuses[s]; !served {
			failure := r.clearStatus(ctx, s, last.addresses)
			if err = cmp.Or(err, failure); failure == nil {
				delete(r.written, s)
			}
		}
	}
	for s, change := range statuses {
		switch last := r.written[s]; {
		case slices.Equal(change.have, change.want):
			r.written[s] = writtenStatus{change.want, last.at}
		case !slices.Equal(last.addresses, change.want) || time.Since(last.at) >= rewriteInterval:
			failure := r.patchStatus(ctx, s, change.want)
			if err = cmp.Or(err, failure); failure == nil {
				r.written[s] = writtenStatus{change.want, time.Now()}
			}
		}
	}
	return err
}

// clearStatus removes muster's addresses, unless another controller has replaced them.
func (r reporter) clearStatus(ctx context.Context, s subject, own []address) error {
	var current struct{ Status status }
	err := r.api.Get(ctx, s.statusPath(), &current)
	if err == nil && len(own) > 0 && slices.Equal(current.Status.LoadBalancer.Ingress, own) {
		return r.patchStatus(ctx, s, nil)
	}
	return ignoreCodes(err, http.StatusNotFound)
}

func (r reporter) patchStatus(ctx context.Context, s subject, addresses []address) error {
	patch := kubeapi.Object{"status": kubeapi.Object{"loadBalancer": kubeapi.Object{"ingress": addresses}}}
	return ignoreCodes(r.api.Patch(ctx, s.statusPath(), patch), http.StatusNotFound)
}

func (r reporter) createEvents(ctx context.Context, findings []finding) (err error) {
	maps.DeleteFunc(r.events, func(_ finding, at time.Time) bool { return time.Since(at) >= eventInterval })
	for _, f := range findings {
		if _, created := r.events[f]; created {
			continue
		}
		// A namespace that is being deleted forbids new events.
		failure := ignoreCodes(r.api.Create(ctx, "/api/v1/namespaces/"+f.Namespace+"/events", f.event()),
			http.StatusConflict, http.StatusForbidden, http.StatusNotFound)
		if err = cmp.Or(err, failure); failure == nil {
			r.events[f] = time.Now()
		}
	}
	return err
}

func (f finding) event() kubeapi.Object {
	reason := "ExposureLimited"
	if f.problem {
		reason = "NotExposed"
	}
	return kubeapi.Object{
		"metadata": kubeapi.Object{"name": fmt.Sprintf("%s.%x", f.UID, crc32.ChecksumIEEE([]byte(f.message)))},
		"involvedObject": kubeapi.Object{
			"apiVersion": f.apiVersion(), "kind": f.kind, "namespace": f.Namespace, "name": f.Name, "uid": f.UID,
		},
		"source": kubeapi.Object{"component": "muster"}, "type": "Warning", "reason": reason, "message": f.message,
		"firstTimestamp": time.Now(), "lastTimestamp": time.Now(), "count": 1,
	}
}

func ignoreCodes(err error, codes ...int) error {
	if kubeapi.HasCode(err, codes...) {
		return nil
	}
	return err
}

// failure is the result of the latest attempt of a repeated operation.
type failure struct {
	err   error
	since time.Time
}

func (f *failure) record(err error) {
	if f.err == nil {
		f.since = time.Now()
	}
	f.err = err
}

// Status returns the ports and routes that are closed as problems, and the other findings as warnings.
func (c *Controller) Status() (problems, warnings []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, f := range c.latest.findings {
		if text := fmt.Sprintf("%s %s: %s", f.kind, f.Ref, f.message); f.problem {
			problems = append(problems, text)
		} else {
			warnings = append(warnings, text)
		}
	}
	problems = summarize(problems)
	for _, f := range []failure{c.syncFailure, c.writeFailure} {
		if f.err != nil && time.Since(f.since) >= failureGrace {
			problems = append(problems, "the leader cannot update the exposed Services and Ingresses: "+f.err.Error())
		}
	}
	return problems, summarize(warnings)
}

func summarize(messages []string) []string {
	slices.Sort(messages)
	if messages = slices.Compact(messages); len(messages) <= maxMessages {
		return messages
	}
	return append(messages[:maxMessages], fmt.Sprintf("and %d more about Services and Ingresses", len(messages)-maxMessages))
}
