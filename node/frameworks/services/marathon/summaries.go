package marathon

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"time"

	"muster/node/api/listing"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/services"
	"muster/node/frameworks/storage"
	"muster/offers/extension/composelabel"
)

// summary is a service's entry in the web UI's lists. It is small because there may be thousands of services.
type summary struct {
	ID        string  `json:"id"`
	State     string  `json:"state"` // display label for the service; see standing
	Why       string  `json:"why,omitempty"`
	Ready     int     `json:"ready"` // omits the surplus instances of an update
	Instances int     `json:"instances"`
	Changed   float64 `json:"changed"` // time of the last configuration change, in Unix seconds

	Condition ServiceCondition `json:"condition"`       // see conditionOf
	Image     string           `json:"image,omitempty"` // empty for a pod, and for a service without an image
	Version   int              `json:"version"`         // the number of the current version

	DeploymentFailed bool `json:"deploymentFailed,omitempty"` // Why has the cause
}

// summaries handles GET /muster/v1/browse/services. With by=condition, it counts and filters the services by their
// condition instead of their state. With project=NAME, it lists only those of a Compose project.
func (a *API) summaries(w http.ResponseWriter, r *http.Request) error {
	q, err := listing.Parse(r.URL.Query())
	if err != nil {
		return refuse(http.StatusBadRequest, "%v", err)
	}
	chosen, err := listing.NewTopRows(q, map[string]listing.SortKey[assessment]{
		"id":        {Text: func(s assessment) string { return s.App.ID }},
		"state":     {Text: func(s assessment) string { return standing(s.Summary) }},
		"condition": {Number: func(s assessment) float64 { return float64(slices.Index(conditions, s.condition)) }},
		"ready":     {Number: func(s assessment) float64 { return float64(s.Ready) }},
		"changed":   {Text: func(s assessment) string { return s.App.VersionInfo.LastConfigChange }},
	}, "id")
	if errors.Is(err, listing.ErrQuery) {
		return refuse(http.StatusBadRequest, "%v", err)
	}
	machines, holders := a.machines(r.Context()), a.holders(r)
	l, ids, states, rows := &listing.List{States: map[string]int{}}, q.Filter("id"), q.Filter("state"), []summary{}
	projects := q.Filter("project")
	if err := a.do(r, func(s *services.Scheduler, now time.Time) error {
		for one := range s.Summaries(now) {
			if !a.grant(r).Covers(one.App.ID) || !projects.Matches(one.App.Labels[composelabel.Project]) {
				continue
			}
			l.Total++
			if !ids.Matches(one.App.ID) || !q.Matches(one.App.ID) {
				continue
			}
			assessed, state := assess(now, one), standing(one)
			if q.Get("by") == "condition" {
				state = string(assessed.condition)
			}
			l.States[state]++
			if states.Matches(state) {
				l.Matched++
				chosen.Add(assessed)
			}
		}
		for _, one := range chosen.Page(q) {
			rows = append(rows, summaryOf(s, one, machines, holders))
		}
		return nil
	}); err != nil {
		return err
	}
	if l, err = listing.Encode(l, q, rows); err != nil {
		return err
	}
	return write(w, http.StatusOK, l)
}

// Addresses describes how clients reach a service. Only Mesos is set if the service is not in the cluster network.
type Addresses struct {
	Mesos string   `json:"mesos"` // the name in the Mesos-DNS zone
	Name  string   `json:"name,omitempty"`
	VIP   string   `json:"vip,omitempty"`
	Ports []string `json:"ports,omitempty"`

	NodePorts string             `json:"nodePorts,omitempty"` // see NodePorts
	Published []PublishedAddress `json:"published,omitempty"`
	NoIngress bool               `json:"noIngress,omitempty"` // no node serves the entries of expose
	Ingress   []string           `json:"ingress,omitempty"`   // the host names of some ingress nodes

	// Clients describes the clients that the network admits. It is empty if that is everyone, unless allowAll is set.
	Clients string `json:"clients,omitempty"`
}

// overview handles GET /muster/v1/browse/service?id=ID. It omits the instances, because there may be thousands.
func (a *API) overview(w http.ResponseWriter, r *http.Request) error {
	const maxMissing = 100
	var answer struct {
		summary
		App       App       `json:"app"`
		MayChange bool      `json:"mayChange"` // the caller is authorized to change the service
		Addresses Addresses `json:"addresses,omitzero"`

		Missing []NodeAssessment `json:"missing,omitempty"` // the first nodes that should have an instance, and have none
	}
	var facts serviceFacts
	machines := a.machines(r.Context())
	if err := a.do(r, func(s *services.Scheduler, now time.Time) error {
		st, about, ok := s.Service(now, r.URL.Query().Get("id"))
		if !ok {
			return unknown(r.URL.Query().Get("id"))
		}
		answer.summary = summaryOf(s, assess(now, about), machines, a.holders(r))
		facts = serviceFacts{Status: st, faults: s.NodeFaults(now, st.App.ID)}
		answer.MayChange = a.authorizeUpdate(r, s, updateOf(st.App.ID, st.App)) == nil
		return nil
	}); err != nil {
		return err
	}

	answer.App = viewOf(facts.Status, embeds{failure: true})
	answer.App.App = a.shown(r, facts.App)
	tasks := tasksOf(facts.Status)
	for _, n := range facts.nodes(tasks) {
		if n.Missing && len(answer.Missing) < maxMissing {
			answer.Missing = append(answer.Missing, n)
		}
	}
	if a.info.Addresses != nil {
		answer.Addresses = a.info.Addresses(answer.ID)
	}
	if answer.Addresses.Clients == "" && answer.App.AllowAll {
		answer.Addresses.Clients = "everyone"
	}
	answer.Addresses.Published = publishedAddresses(facts.App, tasks)
	answer.Addresses.NodePorts = NodePorts(answer.App.App)
	return write(w, http.StatusOK, answer)
}

// instance is an entry in a service's instance list.
type instance struct {
	Task
	Old bool `json:"old,omitempty"` // the task runs an earlier version

	Number int `json:"number,omitempty"` // the number of the version that the task runs
}

// instances handles GET /muster/v1/browse/instances?service=ID.
func (a *API) instances(w http.ResponseWriter, r *http.Request) error {
	q, err := listing.Parse(r.URL.Query())
	if err != nil {
		return refuse(http.StatusBadRequest, "%v", err)
	}
	chosen, err := listing.NewTopRows(q, map[string]listing.SortKey[instance]{
		"since": {Text: func(i instance) string { return i.StagedAt }}, "host": {Text: func(i instance) string { return i.Host }},
		"index": {Number: func(i instance) float64 { return float64(*i.Index) }},
		"state": {Text: func(i instance) string { return i.State }}, "id": {Text: func(i instance) string { return i.ID }},
	}, "index")
	if err != nil {
		return refuse(http.StatusBadRequest, "%v", err)
	}
	var st services.Status
	numbers, away := map[string]int{}, a.unresponsive()
	if err := a.do(r, func(s *services.Scheduler, now time.Time) (err error) {
		var ok bool
		if st, ok = s.Status(now, q.Get("service")); !ok {
			return unknown(q.Get("service"))
		}
		for _, v := range s.History(st.App.ID) {
			numbers[v.App.Version] = v.Number
		}
		return nil
	}); err != nil {
		return err
	}
	l := &listing.List{}
	for _, t := range tasksOf(st) {
		l.Total++
		if q.Matches(t.ID, t.Host) {
			l.Matched++
			i := instance{Task: t, Number: numbers[st.App.Version]}
			i.Unresponsive = away[t.SlaveID]
			if i.Old = t.Version < st.App.VersionInfo.LastConfigChange; i.Old {
				i.Number = numbers[t.Version]
			}
			chosen.Add(i)
		}
	}
	if l, err = listing.Encode(l, q, chosen.Page(q)); err != nil {
		return err
	}
	return write(w, http.StatusOK, l)
}

// standing returns a short label for a service's state.
func standing(s services.Summary) string {
	switch {
	case s.Problem != "":
		return "quarantined"
	case s.Waiting:
		return "waits"
	case s.Changing:
		return "is changed"
	case s.App.Instances == 0:
		return "scaled to 0"
	case len(s.Exited) == s.App.Instances:
		return "exited"
	case s.Ready < s.App.Instances:
		return "not all ready"
	}
	return "runs"
}

func summaryOf(scheduler *services.Scheduler, s assessment, machines []placement.Machine, h placement.Holders) summary {
	// Parsing cannot fail, because the scheduler wrote the timestamp.
	changed, _ := time.Parse(time.RFC3339Nano, s.App.VersionInfo.LastConfigChange)
	return summary{
		ID: s.App.ID, State: standing(s.Summary), Ready: min(s.Ready, s.App.Instances), Instances: s.App.Instances,
		Changed: float64(changed.UnixMilli()) / 1e3, Condition: s.condition, Image: s.App.Image(),
		Version: scheduler.VersionNumber(s.App.ID), Why: s.why(machines, h), DeploymentFailed: s.Verdict.Failed(),
	}
}

// why explains a service's condition.
func (a assessment) why(machines []placement.Machine, holders placement.Holders) string {
	switch {
	case a.Problem != "":
		return a.explain(a.Problem)
	case a.Verdict.Failed() && len(a.Exited) == 0:
		v := a.explainedVerdict(machines, holders)
		text := "the deployment has failed: " + v.Cause
		if ill := services.DescribeUnhealthy(a.Ill, a.App, ""); ill != "" {
			text += "; " + ill
		}
		if v.Kind == services.FailureSelfBlocked { // a problem adds the other remedies by itself
			text += "; " + v.Remedy
		}
		return a.explain(text)
	case a.Waiting:
		return a.explain(whyWaiting(a.Summary, machines, holders))
	case a.Changing, a.App.Instances > 0 && (len(a.Exited) == a.App.Instances || a.Ready < a.App.Instances):
		return a.explain(cmp.Or(a.NoNode, progress(a.Summary)))
	}
	return a.explain(a.NoNode)
}

// progress describes how many of a service's instances are ready.
func progress(s services.Summary) string {
	if s.Uncounted && s.Old == 0 {
		return "waiting for the earlier steps of its deployment"
	}

	text := fmt.Sprintf("%d of %d ready", s.Fresh, s.App.Instances)
	if s.Old > 0 {
		text += fmt.Sprintf(", %d on an older version", s.Old)
	}
	if s.Old > 0 && s.Unresponsive > 0 && !s.App.IsGlobal() {
		text += "; the update may wait, because minimumHealthCapacity counts only instances on responding nodes"
	}
	if s.Canary != nil {
		text = s.Canary.Message
	}
	if s.Verdict != nil && s.Verdict.Observing {
		text += "; not stable yet"
	}
	if s.Unresolved != "" {
		text += "; " + s.Unresolved
	}
	if s.Pulling != "" {
		return text + "; " + s.Pulling
	}
	if ill := services.DescribeUnhealthy(s.Ill, s.App, s.Cause); ill != "" {
		return text + "; " + ill
	}
	if len(s.Exited) > 0 {
		return text + ", " + s.Exited.String()
	}
	if f := s.CurrentFailure(); f != nil && s.Fresh < s.App.Instances {
		text += "; last failure on " + f.Host + ": " + f.Message
	}
	return text
}

const delayedText = "the next start is delayed after failures"

// whyWaiting explains why a service's instances are not launched.
func whyWaiting(s services.Summary, machines []placement.Machine, holders placement.Holders) string {
	switch f := s.LastFailure; {
	case s.Delayed && f != nil:
		return delayedText + "; last failure on " + f.Host + ": " + f.Message
	case s.Delayed:
		return delayedText
	case s.Pulling != "" && s.Since.IsZero():
		return s.Pulling
	}
	_, text := whyUnplaced(s, machines, holders)
	return text
}

// whyUnplaced explains why no offer is accepted. The text does not depend on the order of the offers, because commands
// print it again whenever it changes.
func whyUnplaced(s services.Summary, machines []placement.Machine, holders placement.Holders) (WaitReason, string) {
	lasting := s.QuotaShortage // on a busy cluster, the offers hide the causes that free nodes would not remove
	if s.Obstacle != nil {
		lasting = s.Obstacle.Cause
	}
	if no := s.Refusals[storage.UnknownAgent]; no.Host == storage.UnknownAgent { // it concerns no node
		lasting = cmp.Or(lasting, no.Text)
	}
	if s.Paced {
		return WaitNoOffers, cmp.Or(lasting, "waiting for the earlier launches of a large rollout")
	}

	all := placement.Explain(s.App, s.ImageSupport, slices.Collect(maps.Values(s.Refusals)), machines, time.Time{})
	switch {
	case len(all) == 0:
		const noOffers = "no offers received yet: waiting for a node with free resources"
		return WaitNoOffers, cmp.Or(lasting, noOffers+holders.Of(placement.Refusal{}))
	case slices.ContainsFunc(all, func(no placement.Refusal) bool { return !no.Never }):
		return WaitOffersDeclined, cmp.Or(lasting, "no suitable offer on "+placement.ListRefusals(all, holders))
	}
	return WaitUnplaceable, placement.NoNodeEver + placement.ListRefusals(all, holders)
}
