package events

import (
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"muster/node/feature"
	"muster/node/users"
	"muster/offers/acl"
)

const (
	defaultLimit = 100
	maxValue     = 1000 // bytes of one parameter, which the leader compares with every event
)

// cursor is a position in both stores. The zero value precedes all events, except outages that 0.7.0 has stored.
type cursor struct {
	audit string // see audit.Position
	nodes int64  // see nodehistory.Change.Serial
}

func (c cursor) String() string { return fmt.Sprintf("%s-%d", c.audit, c.nodes) }

func parseCursor(text string) (c cursor, err error) {
	position, serial, _ := strings.Cut(text, "-")
	if c.nodes, err = strconv.ParseInt(serial, 10, 64); err != nil || strings.Trim(position, "0123456789abcdef") != "" {
		return c, fmt.Errorf("%w: after: %.40q is not the cursor of an earlier response", feature.ErrRefused, text)
	}
	c.audit = position
	return c, nil
}

// including returns the first cursor that precedes neither c nor other.
func (c cursor) including(other cursor) cursor {
	return cursor{max(c.audit, other.audit), max(c.nodes, other.nodes)}
}

// viewer is what a caller may see.
type viewer struct {
	isAdmin bool
	grant   acl.Grant
}

func (v viewer) sees(e *entry) bool {
	return v.isAdmin || (e.audience == readers && v.grant.Covers(e.owner))
}

// resolve returns the path of a name in the viewer's group, unless the name is a full one.
func (v viewer) resolve(name string) string {
	if strings.HasPrefix(name, "/") || v.grant.CoversGroup("/"+name) {
		return name
	}
	return v.grant.Group + "/" + name
}

// query selects events.
type query struct {
	since, until time.Time
	subject      string
	user         string
	words        []string // in lower case
	limit        int      // of the newest events; 0 means all
	after        *cursor
}

var parameters = []string{"since", "until", "subject", "user", "search", "limit", "after"}

// parseQuery rejects parameters that are neither its own nor among the others.
func parseQuery(values url.Values, others ...string) (q query, err error) {
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if !slices.Contains(parameters, name) && !slices.Contains(others, name) {
			return q, fmt.Errorf("%w: unknown parameter %.40q", feature.ErrRefused, name)
		}
		if slices.Contains(parameters, name) && len(values.Get(name)) > maxValue {
			return q, fmt.Errorf("%w: %s: the limit is %d bytes", feature.ErrRefused, name, maxValue)
		}
	}
	q = query{
		subject: values.Get("subject"), user: users.PersonOf(values.Get("user")),
		words: strings.Fields(strings.ToLower(values.Get("search"))), limit: defaultLimit,
	}
	if q.since, err = parseTime(values, "since"); err != nil {
		return q, err
	}
	if q.until, err = parseTime(values, "until"); err != nil {
		return q, err
	}
	if text := values.Get("after"); text != "" {
		after, err := parseCursor(text)
		if err != nil {
			return q, err
		}
		q.after = &after
		q.limit = 0 // a follower must not miss any
	}
	if text := values.Get("limit"); text != "" {
		if q.limit, err = strconv.Atoi(text); err != nil || q.limit < 0 {
			return q, fmt.Errorf("%w: limit: %.40q is not a number of events", feature.ErrRefused, text)
		}
	}
	return q, nil
}

func parseTime(values url.Values, name string) (t time.Time, err error) {
	text := values.Get(name)
	if text == "" {
		return t, nil
	}
	if t, err = time.Parse(time.RFC3339, text); err != nil {
		return t, fmt.Errorf("%w: %s: %.40q is not a time such as 2026-01-31T08:00:00Z", feature.ErrRefused, name, text)
	}
	return t, nil
}

// matches reports whether the query selects an event. As in other requests, a user in a group may omit the group from
// the subject.
func (q query) matches(e *entry, v viewer) bool {
	switch {
	case q.after != nil && q.after.including(e.stored) == *q.after:
		return false
	case e.Time.Before(q.since), !q.until.IsZero() && e.Time.After(q.until):
		return false
	case q.user != "" && e.User != q.user:
		return false
	case q.subject != "" && !e.concerns(q.subject) && !e.concerns(v.resolve(q.subject)):
		return false
	}
	return !slices.ContainsFunc(q.words, func(word string) bool { return !strings.Contains(e.text, word) })
}

// concerns reports whether an event is about the named subject, about something inside it, or about a group or project
// that contains it.
func (e *entry) concerns(subject string) bool {
	if e.Subject == subject {
		return true
	}
	inner, outer := "/"+strings.Trim(subject, "/")+"/", e.owner
	isContainer := (e.Kind == Group || e.Kind == Project) && outer != ""
	return strings.HasPrefix(outer+"/", inner) || (isContainer && strings.HasPrefix(inner, outer))
}

// selectPage returns the events that match. The cursor depends only on them, so it reveals nothing about others.
func (q query) selectPage(entries []*entry, v viewer) Page {
	page := Page{Events: []Event{}}
	var position cursor
	if q.after != nil {
		position = *q.after
	}
	for _, e := range slices.Backward(entries) {
		if !v.sees(e) || !q.matches(e, v) {
			continue
		}
		page.Matched++
		position = position.including(e.stored)
		if q.limit == 0 || len(page.Events) < q.limit {
			page.Events = append(page.Events, e.Event)
		}
	}
	slices.Reverse(page.Events)
	page.Cursor = position.String()
	return page
}
