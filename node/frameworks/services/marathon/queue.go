package marathon

import (
	"net/http"
	"slices"
	"strings"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/services"
)

// QueueItem is a service that is waiting to start instances.
type QueueItem struct {
	App   *App                `json:"app,omitempty"`
	Pod   *definition.PodForm `json:"pod,omitempty"`
	Count int                 `json:"count"`
	Role  string              `json:"role,omitempty"` // omitted only for the marathon-python client
	Since string              `json:"since"`
	Delay struct {
		TimeLeft int  `json:"timeLeftSeconds"`
		Overdue  bool `json:"overdue"`
	} `json:"delay"`
	Summary OffersSummary `json:"processedOffersSummary"`
	Unused  []UnusedOffer `json:"lastUnusedOffers,omitempty"`

	// WaitReason is set with embed=lastUnusedOffers. It is not in Marathon.
	WaitReason WaitReason `json:"waitReason,omitempty"`
	// Holders says who uses the cluster if WaitReason is WaitNoOffers. It is not in Marathon.
	Holders string `json:"holders,omitempty"`
}

// WaitReason is a code for why a service is in the queue.
type WaitReason string

// The reasons for waiting.
const (
	WaitBackoff        WaitReason = "Backoff" // the next start is delayed after failures
	WaitNoOffers       WaitReason = "NoOffers"
	WaitOffersDeclined WaitReason = "OffersDeclined" // no node is suitable at present
	WaitUnplaceable    WaitReason = "Unplaceable"    // even an idle cluster has no suitable node
)

// waitReason derives WaitReason from the other fields.
func (q QueueItem) waitReason() WaitReason {
	switch {
	case q.Delay.TimeLeft > 0:
		return WaitBackoff
	case len(q.Unused) == 0:
		return WaitNoOffers
	case slices.ContainsFunc(q.Unused, func(u UnusedOffer) bool { return !u.Never }):
		return WaitOffersDeclined
	}
	return WaitUnplaceable
}

// ID returns the ID of the app or pod.
func (q QueueItem) ID() string {
	if q.Pod != nil {
		return q.Pod.ID
	}
	return q.App.ID
}

// OffersSummary counts the offers that a service has seen since it began to wait.
type OffersSummary struct {
	Processed     int            `json:"processedOffersCount"`
	Unused        int            `json:"unusedOffersCount"`
	LastUnused    string         `json:"lastUnusedOfferAt,omitempty"`
	RejectLast    []RejectReason `json:"rejectSummaryLastOffers"`
	RejectAttempt []RejectReason `json:"rejectSummaryLaunchAttempt"`
}

// RejectReason counts the offers that were declined for one reason. Each offer is counted only under the first reason
// in the list that applies to it.
type RejectReason struct {
	Reason    string `json:"reason"`
	Declined  int    `json:"declined"`
	Processed int    `json:"processed"`
}

// UnusedOffer is an offer that did not fit.
type UnusedOffer struct {
	Offer struct {
		ID         string `json:"id"`
		Hostname   string `json:"hostname"`
		AgentID    string `json:"agentId"`
		Resources  []any  `json:"resources"`
		Attributes []any  `json:"attributes"`
	} `json:"offer"`
	Reason    []string `json:"reason"`
	Message   string   `json:"message"`         // which resources the node lacks; a muster extension
	Never     bool     `json:"never,omitempty"` // even an idle cluster has no suitable node; not in Marathon
	Timestamp string   `json:"timestamp"`
}

// queue serves GET /v2/queue: the services that are waiting, and the reasons.
func (a *API) queue(w http.ResponseWriter, r *http.Request) error {
	var list []services.Status
	var now time.Time
	if err := a.do(r, func(s *services.Scheduler, at time.Time) error {
		now = at
		list = s.Services(at, a.grant(r).Covers)
		return nil
	}); err != nil {
		return err
	}
	unused := slices.Contains(r.URL.Query()["embed"], "lastUnusedOffers")
	list = slices.DeleteFunc(list, func(st services.Status) bool { return st.Waiting == 0 })
	var machines []placement.Machine
	if unused && len(list) > 0 {
		machines = a.machines(r.Context())
	}
	out, holders := []QueueItem{}, a.holders(r)
	for _, st := range list {
		st.AddRefusals(machines)
		st.App = a.shown(r, st.App)
		q := queueItemOf(st, now, unused)
		if fromMarathonPython(r) {
			q.Role = ""
		} else if unused {
			q.WaitReason = q.waitReason()
			q.addHolders(st.Refusals, holders)
		}
		out = append(out, q)
	}
	return write(w, http.StatusOK, map[string]any{"queue": out})
}

// addHolders names the holders of the missing resources, for the few nodes that a message shows.
func (q *QueueItem) addHolders(refusals []placement.Refusal, holders placement.Holders) {
	const maxNodes = 100
	if q.WaitReason == WaitNoOffers {
		q.Holders = strings.TrimPrefix(holders.Of(placement.Refusal{}), "; ")
	}
	for i, r := range refusals[:min(len(refusals), maxNodes)] {
		q.Unused[i].Message += holders.Of(r)
	}
}

func queueItemOf(st services.Status, now time.Time, unused bool) QueueItem {
	q := QueueItem{Count: st.Waiting, Role: st.App.Role, Since: definition.Timestamp(st.WaitingSince)}
	if st.App.Pod != nil {
		pod := st.App.PodForm()
		q.Pod = &pod
	} else {
		q.App = &App{App: st.App, Deployments: []DeploymentRef{}}
	}
	if f := st.LastFailure; st.WaitingSince.IsZero() && f != nil { // the service is waiting for its launch delay to end
		q.Since = definition.Timestamp(f.Time)
	}
	if left := st.BackoffUntil.Sub(now); left > 0 {
		q.Delay.TimeLeft = int(left.Seconds() + 0.999)
	} else {
		q.Delay.Overdue = true
	}
	counts := map[string]int{}
	for _, no := range st.Refusals {
		counts[no.Reason]++
		if !unused {
			continue
		}
		u := UnusedOffer{Reason: []string{no.Reason}, Message: no.Text, Never: no.Never, Timestamp: definition.Timestamp(no.Time)}
		u.Offer.Hostname, u.Offer.AgentID, u.Offer.Resources, u.Offer.Attributes = no.Host, no.Agent, []any{}, []any{}
		q.Unused = append(q.Unused, u)
	}
	left := len(st.Refusals)
	q.Summary.Processed, q.Summary.Unused = left, left
	if left > 0 {
		q.Summary.LastUnused = definition.Timestamp(st.Refusals[0].Time)
	}
	for _, reason := range placement.Reasons {
		q.Summary.RejectLast = append(q.Summary.RejectLast, RejectReason{reason, counts[reason], left})
		left -= counts[reason]
	}
	q.Summary.RejectAttempt = q.Summary.RejectLast
	return q
}

// undelay serves DELETE /v2/queue/{app}/delay.
func (a *API) undelay(w http.ResponseWriter, r *http.Request) error {
	id, ok := strings.CutSuffix("/"+strings.Trim(r.PathValue("rest"), "/"), "/delay")
	if !ok {
		return refuse(http.StatusNotFound, "there is no such endpoint")
	}
	if err := a.do(r, func(s *services.Scheduler, now time.Time) error {
		if err := a.may(r, "reset the launch delay of service "+id, s.App(id)); err != nil {
			return err
		}
		started := flag(r, "exited", false) && s.StartExited(now, id)
		if !s.ResetBackoff(now, id) && !started {
			return refuse(http.StatusNotFound, "App '%s' is not in the queue", id)
		}
		return nil
	}); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}
