package audit

import (
	"time"

	"muster/node/users"
	"muster/offers/lib/shorten"
)

// Path is the route that lists records.
const Path = "/muster/v1/audit"

// Unchanged is the target that a handler reports if a request has succeeded without changing anything.
const Unchanged = "(unchanged)"

// Record describes one request that changed something or tried to, or an event.
type Record struct {
	ID     string    `json:"id"`
	Time   time.Time `json:"time"`             // on the node that received the request
	User   string    `json:"user"`             // the principal, or the person to whom it belongs
	Token  string    `json:"token,omitempty"`  // the ID of the API token
	From   string    `json:"from"`             // the client's IP address
	Node   string    `json:"node"`             // the name of the node that served the request
	Action string    `json:"action"`           // method and path, or the type of a Mesos call
	Target string    `json:"target,omitempty"` // the IDs and names in the request body
	Status int       `json:"status"`           // the HTTP status of the response

	// Unverified means that a confined member has reported the record. Only Node is certain.
	Unverified bool `json:"unverified,omitempty"`

	// Only the leader sets these fields. 0.7.0 lists an event as a request.
	Names string    `json:"names,omitempty" since:"8,optional"` // of the IDs in Action and Target, as a URL's query
	Event EventInfo `json:"event,omitzero" since:"8,optional"`

	session sessionPart
}

// Failed reports whether the request was denied or has failed.
func (r Record) Failed() bool { return r.Status >= 400 }

// clipped returns r with all texts limited in length, which bounds the size of the log. A person's users get one name,
// and so one share of the log. The token tells them apart.
func (r Record) clipped() Record {
	r.User = users.PersonOf(r.User)
	for text, limit := range map[*string]int{
		&r.ID: 32, &r.User: 80, &r.Token: 16, &r.From: 48, &r.Node: 64, &r.Action: 256, &r.Target: 256,
	} {
		*text = shorten.Text(*text, limit)
	}
	return r
}
