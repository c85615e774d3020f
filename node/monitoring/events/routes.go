package events

import (
	"net/http"
	"slices"
	"time"

	"muster/node/api/listing"
	"muster/node/feature"
	"muster/offers/acl"
)

const (
	listPath = "/muster/v1/browse/events"

	// MaxWait is how long a request with a cursor waits for an event.
	MaxWait = 25 * time.Second
)

// Routes implements feature.Feature.
func (f *Feature) Routes() []feature.Route {
	routes := []feature.Route{
		{Pattern: "GET " + Path, Handle: feature.JSON(f.servePage)},
		{Pattern: "GET " + listPath, Handle: feature.JSON(f.serveList)},
	}
	for i := range routes {
		rt := &routes[i]
		rt.Audience = feature.Everyone
		rt.Protocol = feature.Services
		rt.Forwarders = feature.AnyMember
		rt.Receive = f.flushBefore
	}
	return routes
}

// flushBefore wraps next so that a client sees its own earlier requests to this node.
func (f *Feature) flushBefore(next feature.Handler) feature.Handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		_ = f.cfg.FlushRequests(r.Context()) // the queue retries, and next reports a missing leader
		return next(w, r)
	}
}

func (f *Feature) viewerOf(r *http.Request) (viewer, error) {
	principal := feature.Principal(r)
	grant, isUser := f.cfg.ACLs.Grant(principal)
	isLimited := isUser && grant.Role != "" && grant.Group != ""
	if !isLimited && !f.cfg.SeesCluster(r) {
		return viewer{}, feature.Errorf(http.StatusForbidden,
			"events are only for callers that may view all frameworks and tasks, and for the users of a group")
	}
	return viewer{isAdmin: f.cfg.ACLs.Authorize(principal, acl.ManageCluster) == nil, grant: grant}, nil
}

func (f *Feature) servePage(r *http.Request) (any, error) {
	q, err := parseQuery(r.URL.Query())
	if err != nil {
		return nil, err
	}
	term, timeout := f.cfg.Terms.Current(), time.After(MaxWait)
	for {
		v, err := f.viewerOf(r) // the caller's role can change while it waits
		if err != nil {
			return nil, err
		}
		entries, changed := f.timeline.read()
		page := q.selectPage(entries, v)
		if page.Matched > 0 || q.after == nil || f.cfg.Terms.Current() != term || term.Ended() {
			return page, nil
		}
		select {
		case <-changed:
		case <-timeout:
			return page, nil
		case <-r.Context().Done():
			return page, nil
		}
	}
}

// serveList serves the events as one of the web UI's lists.
func (f *Feature) serveList(r *http.Request) (any, error) {
	q, err := parseQuery(r.URL.Query(), "sort", "offset", "have")
	if err != nil {
		return nil, err
	}
	v, err := f.viewerOf(r)
	if err != nil {
		return nil, err
	}
	paging, err := listing.Parse(r.URL.Query())
	if err != nil {
		return nil, feature.WithDefaultStatus(err, http.StatusBadRequest)
	}
	columns := map[string]listing.SortKey[*entry]{"time": {Text: func(e *entry) string { return e.order }}}
	rows, err := listing.NewTopRows(paging, columns, "-time")
	if err != nil {
		return nil, feature.WithDefaultStatus(err, http.StatusBadRequest)
	}

	entries, _ := f.timeline.read()
	list := &listing.List{}
	for _, e := range slices.Backward(entries) {
		if !v.sees(e) {
			continue
		}
		list.Total++
		if q.matches(e, v) {
			list.Matched++
			rows.Add(e)
		}
	}
	var events []Event
	for _, e := range rows.Page(paging) {
		events = append(events, e.Event)
	}
	return listing.Encode(list, paging, events)
}
