package events

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"muster/node/feature"
	"muster/node/fleet/nodehistory"
	"muster/node/users/audit"
	"muster/offers/acl"
	"muster/offers/registry"
)

// keepUnused is how long the decoded events stay in memory after the last query.
const keepUnused = 10 * time.Minute

var stores = []string{audit.Store, nodehistory.Store}

func isInTimeline(e *registry.Entry) bool { return slices.Contains(stores, e.GetStore()) }

// timeline caches the events of both stores. It is safe for concurrent use.
type timeline struct {
	terms *feature.Terms
	names *names

	changeMu sync.Mutex    // separate from mu, so that a commit never waits for a query
	changed  chan struct{} // closed and replaced when a store may have changed

	mu      sync.Mutex
	asOf    <-chan struct{}              // the value of changed when the stores were read
	decoded map[string]map[string][]byte // the records that are in entries, by store and key
	entries []*entry                     // oldest first; replaced and never modified
	expiry  *time.Timer
}

func newTimeline(terms *feature.Terms, n *names) *timeline {
	return &timeline{terms: terms, names: n, changed: make(chan struct{})}
}

func (t *timeline) invalidate() {
	t.changeMu.Lock()
	defer t.changeMu.Unlock()
	close(t.changed)
	t.changed = make(chan struct{})
}

// read returns all events, oldest first, and a channel that is closed when they may have changed.
func (t *timeline) read() ([]*entry, <-chan struct{}) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.changeMu.Lock()
	changed := t.changed
	t.changeMu.Unlock()

	if t.asOf != changed {
		t.refresh()
		t.asOf = changed
	}
	if t.expiry == nil {
		t.expiry = time.AfterFunc(keepUnused, t.release)
	}
	t.expiry.Reset(keepUnused)
	return t.entries, changed
}

func (t *timeline) release() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.asOf = nil
	t.decoded = nil
	t.entries = nil
}

// refresh decodes the records that have changed.
func (t *timeline) refresh() {
	current := map[string]map[string][]byte{}
	t.terms.Read(func(s *registry.State) {
		for _, store := range stores {
			current[store] = s.Entries(store)
		}
	})
	isUnchanged := func(store, key string) bool { return bytes.Equal(current[store][key], t.decoded[store][key]) }

	entries := slices.DeleteFunc(slices.Clone(t.entries), func(e *entry) bool { return !isUnchanged(e.store, e.key) })
	for store, records := range current {
		for key, value := range records {
			if isUnchanged(store, key) {
				continue
			}
			for _, e := range t.decode(store, key, value) {
				e.store = store
				e.key = key
				e.index()
				entries = append(entries, e)
			}
		}
	}
	slices.SortFunc(entries, byTime)
	t.entries = entries
	t.decoded = current
}

// decode returns the events of a stored record. A damaged one does not hide the others.
func (t *timeline) decode(store, key string, value []byte) []*entry {
	decode := t.decodeAuditRecord
	if store == nodehistory.Store {
		decode = t.decodeNodeHistory
	}
	entries, err := decode(key, value)
	if err != nil {
		message := fmt.Sprintf("the record %s of the store %s is damaged: %v", key, store, err)
		return []*entry{{Event: Event{ID: key, Time: time.Unix(0, 0), Kind: Cluster, Message: message, Failed: true}}}
	}
	return entries
}

func (t *timeline) decodeAuditRecord(key string, value []byte) (entries []*entry, err error) {
	var r audit.Record
	if err := json.Unmarshal(value, &r); err != nil {
		return nil, err
	}
	position := cursor{audit: audit.Position(key)}
	if r.IsEvent() {
		e := Event{
			ID: r.ID, Time: r.Time, Kind: Kind(r.Event.Kind), Subject: r.Target, Message: r.Action,
			Failed: r.Event.Failed,
		}
		if r.User != acl.BuiltInPrincipal {
			e.User = r.User
		}
		return []*entry{{Event: e, audience: readers, owner: r.Event.Owner, stored: position}}, nil
	}

	names, err := url.ParseQuery(r.Names)
	if err != nil {
		return nil, err
	}
	if len(names) == 0 { // earlier releases have stored none
		names = t.names.in(r)
	}
	entries = describeRequest(r, names)
	for _, e := range entries {
		e.stored = position
	}
	return entries, nil
}

func (t *timeline) decodeNodeHistory(peer string, value []byte) (entries []*entry, err error) {
	name, changes, err := nodehistory.Changes(value)
	name = cmp.Or(name, t.names.ofPeer(peer), peer)
	for _, c := range changes {
		word, _, _ := strings.Cut(c.Message, " ")
		e := Event{
			ID: fmt.Sprintf("%s.%d.%s", peer[max(0, len(peer)-8):], c.Time.Unix(), word), Time: c.Time,
			Kind: Node, Subject: name, Message: c.Message, Failed: c.Offline,
		}
		entries = append(entries, &entry{Event: e, audience: readers, stored: cursor{nodes: c.Serial}})
	}
	return entries, err
}
