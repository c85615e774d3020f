package logsource

import (
	"fmt"
	"net/url"
	"strconv"
	"time"
)

const (
	// AccessPath serves a Page of the access log on one ingress node. Its parameters are node, service, and those of
	// a Selection.
	AccessPath = "/muster/v1/access-log"
	// AccessNodesPath serves the list of ingress nodes, as AccessNodes.
	AccessNodesPath = AccessPath + "/nodes"
)

// TimeLayout is the format of the time, in UTC, with which each line of a Page starts. Lines therefore sort by time.
const TimeLayout = "2006-01-02T15:04:05.000Z"

// AccessNodes lists the nodes that write access logs.
type AccessNodes struct {
	Nodes []AccessNode `json:"nodes"`
}

// AccessNode is an ingress node.
type AccessNode struct {
	Peer    string `json:"peer"`
	Name    string `json:"name"`
	Offline bool   `json:"offline,omitempty"`
}

// Selection selects lines of a log. The zero value selects all.
type Selection struct {
	Since, Until time.Time // Until is exclusive
	Grep         string    // a regular expression
	Tail         *int      // start with the last lines that match; ignored with a Cursor
	Cursor       string    // continue after the Page that had this cursor
}

// Page is a part of the selected lines.
type Page struct {
	Lines  []string `json:"lines"` // oldest first, without newlines
	Cursor string   `json:"cursor"`
	// More means that the node has not examined all existing lines yet. Otherwise the cursor leads to future lines.
	More bool `json:"more,omitempty"`

	Rotated bool  `json:"rotated,omitempty"` // lines that may have been selected have been deleted
	Dropped int64 `json:"dropped,omitempty"` // number of lines that the node failed to write
}

// Query returns the selection as query parameters.
func (s Selection) Query() url.Values {
	query := url.Values{}
	if !s.Since.IsZero() {
		query.Set("since", s.Since.UTC().Format(time.RFC3339Nano))
	}
	if !s.Until.IsZero() {
		query.Set("until", s.Until.UTC().Format(time.RFC3339Nano))
	}
	if s.Grep != "" {
		query.Set("grep", s.Grep)
	}
	if s.Tail != nil {
		query.Set("tail", strconv.Itoa(*s.Tail))
	}
	if s.Cursor != "" {
		query.Set("cursor", s.Cursor)
	}
	return query
}

// ParseSelection is the inverse of Selection.Query.
func ParseSelection(query url.Values) (s Selection, err error) {
	s = Selection{Grep: query.Get("grep"), Cursor: query.Get("cursor")}
	if s.Since, err = parseTime(query, "since"); err != nil {
		return s, err
	}
	if s.Until, err = parseTime(query, "until"); err != nil {
		return s, err
	}
	if text := query.Get("tail"); text != "" {
		n, err := strconv.Atoi(text)
		if err != nil || n < 0 {
			return s, fmt.Errorf("tail is %.40q: use a number of lines", text)
		}
		s.Tail = &n
	}
	return s, nil
}

// parseTime returns the zero time if the parameter is absent.
func parseTime(query url.Values, name string) (time.Time, error) {
	text := query.Get(name)
	if text == "" {
		return time.Time{}, nil
	}
	t, err := time.Parse(time.RFC3339, text)
	if err != nil {
		return t, fmt.Errorf("%s is %.40q: use a time such as 2026-01-31T08:00:00Z", name, text)
	}
	return t, nil
}
