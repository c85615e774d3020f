package directory

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"

	"muster/p2p/identity"
)

// MaxRemovedList is the maximum size in bytes of the encoded list of removed members.
const MaxRemovedList = 8 << 20

// removedMembers is this node's copy of the leader's list of removed members.
type removedMembers struct {
	mu   sync.Mutex
	list []identity.PeerID
	raw  []byte // list, encoded as JSON
	sum  []byte // digest of raw
}

// DigestOf returns the digest of an encoded list of removed members, as announced by the leader.
func DigestOf(raw []byte) []byte {
	sum := sha256.Sum256(raw)
	return sum[:]
}

func (r *removedMembers) get() (raw, sum []byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.raw, r.sum
}

// set stores and decodes an encoded list. It returns an error if the list does not match the digest sum.
func (r *removedMembers) set(raw, sum []byte) ([]identity.PeerID, error) {
	if !bytes.Equal(DigestOf(raw), sum) {
		return nil, errors.New("the list of removed members differs from the leader's")
	}
	var list []identity.PeerID
	if err := json.Unmarshal(raw, &list); err != nil {
		return nil, fmt.Errorf("list of removed members: %w", err)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.list, r.raw, r.sum = list, raw, sum
	return list, nil
}

// replace stores the leader's own list and returns its digest.
func (r *removedMembers) replace(list []identity.PeerID) (sum []byte, news bool, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.sum != nil && slices.Equal(r.list, list) {
		return r.sum, false, nil
	}
	raw, err := json.Marshal(list)
	if err == nil && len(raw) > MaxRemovedList {
		err = fmt.Errorf("too many removed members (%d)", len(list))
	}
	if err != nil {
		return nil, false, err
	}
	r.list, r.raw, r.sum = slices.Clone(list), raw, DigestOf(raw)
	return r.sum, true, nil
}

// DeleteRecords deletes the records of removed members.
func (d *Directory) DeleteRecords(removed []identity.PeerID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, p := range removed {
		if p != d.self {
			d.deleteEntry(p)
		}
	}
}

// RemovedList returns this node's list of removed members as JSON, and its digest.
func (d *Directory) RemovedList() (raw, sum []byte) { return d.removed.get() }

// SetRemoved stores a list received from a peer and returns its members. The list must match sum, which is the digest
// announced by the leader.
func (d *Directory) SetRemoved(raw, sum []byte) ([]identity.PeerID, error) {
	return d.removed.set(raw, sum)
}

// ReplaceRemoved sets the list of removed members on the leader. It returns the list's digest and whether the list
// changed.
func (d *Directory) ReplaceRemoved(list []identity.PeerID) (sum []byte, news bool, err error) {
	return d.removed.replace(list)
}
