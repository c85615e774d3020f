package events

import (
	"cmp"
	"fmt"
	"path"
	"strings"
	"time"

	"muster/node/frameworks/projects"
)

// Path serves a Page.
const Path = "/muster/v1/events"

// Kind is the type of an event's subject.
type Kind string

// The kinds of subjects.
const (
	Cluster   Kind = "cluster"
	Node      Kind = "node"
	Service   Kind = "service"
	Job       Kind = "job"
	Project   Kind = "project"
	Group     Kind = "group"
	Secret    Kind = "secret"
	ConfigMap Kind = "config"
	Image     Kind = "image"
	Framework Kind = "framework"
	User      Kind = "user"
)

// Event is something that happened to one subject.
type Event struct {
	ID      string    `json:"id"`
	Time    time.Time `json:"time"`
	Kind    Kind      `json:"kind"`
	Subject string    `json:"subject,omitempty"` // a name
	User    string    `json:"user,omitempty"`    // the author of a change
	Message string    `json:"message"`
	Failed  bool      `json:"failed,omitempty"`
}

// Page is the response of Path.
type Page struct {
	Events  []Event `json:"events"`  // oldest first
	Matched int     `json:"matched"` // including the older ones beyond the limit
	Cursor  string  `json:"cursor"`  // the parameter "after" that selects the events that are stored later
}

// audience is the set of callers that may see an event. Each includes the ones before it.
type audience int

const (
	admins  audience = iota
	readers          // also the users that are not limited to a group, and those whose group contains the owner
)

// entry is an event with the facts that queries need. It is not modified once it is in a timeline.
type entry struct {
	Event
	audience audience
	owner    string // see ownerOf
	stored   cursor
	store    string
	key      string // of the stored record
	order    string // sorts by time
	text     string // in lower case, for searches
}

// index sets the fields that are derived from the event.
func (e *entry) index() {
	e.order = fmt.Sprintf("%020d %s %s", e.Time.UnixNano(), e.stored, e.ID)
	e.text = strings.ToLower(strings.Join([]string{e.User, string(e.Kind), e.Subject, e.Message}, " "))
}

func byTime(a, b *entry) int { return cmp.Compare(a.order, b.order) }

// ownerOf returns the path that a group must contain to see a subject's events. It is empty if no group may. The path
// of a group or project ends in a slash, because a group contains itself.
func ownerOf(kind Kind, subject string) string {
	if subject == "" {
		return ""
	}
	switch kind {
	case Service, Secret, ConfigMap, Image:
		return path.Clean("/" + subject)
	case Job:
		return "/" + strings.ReplaceAll(subject, ".", "/")
	case Project:
		return groupOwner(projects.Group(subject))
	case Group:
		return groupOwner(subject)
	}
	return ""
}

func groupOwner(group string) string {
	if group = path.Clean("/" + group); group == "/" {
		return ""
	}
	return group + "/"
}
