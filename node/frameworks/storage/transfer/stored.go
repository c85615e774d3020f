package transfer

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"muster/node/frameworks/placement"
	"muster/node/lib/elements"
	"muster/node/volumes/backups"
	"muster/node/volumes/wire"
)

// Node is a node that can be asked to read stored backups.
type Node struct{ Agent, Host string }

// Leader is the node on which the Worker runs. It need not have an agent.
var Leader = Node{Host: "the leader"}

func (n Node) withoutVolumes() placement.Reservation {
	return placement.Reservation{Agent: n.Agent, Host: n.Host}
}

// callStored sends a request that names no volumes. progress and data may be nil.
func (w *Worker) callStored(
	ctx context.Context, n Node, r wire.Request, progress func(wire.Progress), data io.Writer,
) (wire.Result, error) {
	return w.call(ctx, n.withoutVolumes(), r, progress, data)
}

// StoredBackup is a backup in a store.
type StoredBackup struct {
	backups.Backup
	Location string `json:"location"`
	AgentID  string `json:"agentId,omitempty"` // a node that can read it; "" for the leader
}

const (
	maxListings    = 16       // that run concurrently
	maxListingSize = 32 << 20 // bytes
	maxNameLength  = 1024     // of an S3 key; file names are shorter

	maxListingElements elements.Limit = 1 << 20 // about 150,000 backups
)

type listingBuffer struct{ bytes.Buffer }

func (b *listingBuffer) Write(p []byte) (int, error) {
	if b.Len()+len(p) > maxListingSize {
		return 0, errors.New("the list is too long: delete some old backups or volumes")
	}
	return b.Buffer.Write(p)
}

func (w *Worker) listOn(ctx context.Context, n Node, service string, store *wire.Store) ([]backups.Backup, error) {
	var text listingBuffer
	request := wire.Request{Operation: wire.List, Service: service, Store: store}
	if _, err := w.callStored(ctx, n, request, nil, &text); err != nil {
		return nil, err
	}
	all, err := decodeListing(service, text.Bytes())
	if err != nil {
		return nil, fmt.Errorf("%s: invalid list of backups: %w", n.Host, err)
	}
	return all, nil
}

// decodeListing drops the entries that no file name could produce, because a confined node may have sent them.
func decodeListing(service string, text []byte) (valid []backups.Backup, err error) {
	if err := maxListingElements.CheckJSON(text); err != nil {
		return nil, err
	}
	var reported []backups.Backup
	if err := json.Unmarshal(text, &reported); err != nil {
		return nil, err
	}
	for _, r := range reported {
		name, parse := r.Name(), backups.Parse
		if r.Archive != "" {
			name, parse = r.Reference(), backups.ParseReference
		}
		if len(name) <= maxNameLength {
			if b, ok := parse(service, name); ok {
				b.Verified = r.Verified
				valid = append(valid, b)
			}
		}
	}
	return valid, nil
}

func locationIn(store *wire.Store, b backups.Backup) string {
	return strings.TrimSuffix(store.Location, "/") + "/" + b.File()
}

// StoredBackups lists a service's backups, oldest first. A bucket is listed by the first node that can reach it. A
// directory is listed by all nodes, because each may have its own; failures has the errors of those that could not.
func (w *Worker) StoredBackups(
	ctx context.Context, nodes []Node, service string, store *wire.Store,
) (all []StoredBackup, failures map[Node]error, err error) {
	lists, errs := make([][]backups.Backup, len(nodes)), make([]error, len(nodes))
	list := func(n int) { lists[n], errs[n] = w.listOn(ctx, nodes[n], service, store) }
	if strings.HasPrefix(store.Location, "s3://") {
		for n := range nodes {
			list(n)
			if errs[n] == nil {
				clear(errs)
				break
			}
		}
	} else {
		w.forEach(len(nodes), maxListings, list)
	}
	if !slices.Contains(errs, nil) {
		return nil, nil, joinFirst(errs)
	}
	all, failures = []StoredBackup{}, map[Node]error{}
	for n, node := range nodes {
		if errs[n] != nil {
			failures[node] = errs[n]
		}
		for _, b := range lists[n] {
			all = append(all, StoredBackup{b, locationIn(store, b), node.Agent})
		}
	}
	slices.SortStableFunc(all, func(a, b StoredBackup) int { return backups.Compare(a.Backup, b.Backup) })
	return slices.CompactFunc(all, func(a, b StoredBackup) bool {
		return a.Location == b.Location && a.Index == b.Index
	}), failures, nil
}

func joinFirst(errs []error) error {
	var texts []string
	for _, err := range errs[:min(len(errs), 3)] {
		texts = append(texts, err.Error())
	}
	return fmt.Errorf("no node can read it: %s", strings.Join(texts, "; "))
}

// VerifyBackup has the first node that can read the backup that store names check all of it.
func (w *Worker) VerifyBackup(
	ctx context.Context, nodes []Node, service string, store *wire.Store, identities []string, progress func(wire.Progress),
) (wire.Result, error) {
	var errs []error
	request := wire.Request{Operation: wire.Verify, Service: service, Store: store, Identities: identities}
	for _, n := range nodes {
		result, err := w.callStored(ctx, n, request, progress, nil)
		if failure, ok := errors.AsType[*wire.Error](err); err == nil || (ok && failure.Damaged) {
			return result, err
		}
		errs = append(errs, err)
	}
	return wire.Result{}, joinFirst(errs)
}
