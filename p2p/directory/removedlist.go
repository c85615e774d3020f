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

// MaxRemovedList is how many bytes a list of removed members may have.
const MaxRemovedList = 8 << 20

// removedMembers is their list, as the leader has it.
type removedMembers struct {
	mu   sync.Mutex
	list []identity.PeerID
	raw  []byte // as JSON
	sum  []byte // its digest
}

// SumOf is the digest of a list, as leaders tell it.
func SumOf(raw []byte) []byte {
	sum := sha256.Sum256(raw)
	return sum[:]
}

func (r *removedMembers) get() (raw, sum []byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.raw, r.sum
}

// set takes a list whose digest this is, or says that it is another's.
func (r *removedMembers) set(raw, sum []byte) ([]identity.PeerID, error) {
	if !bytes.Equal(SumOf(raw), sum) {
		return nil, errors.New("another list of removed members than the leader's")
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

// replace takes the list of a node that leads, and gives its digest.
func (r *removedMembers) replace(list []identity.PeerID) (sum []byte, news bool, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.sum != nil && slices.Equal(r.list, list) {
		return r.sum, false, nil
	}
	raw, err := json.Marshal(list)
	if err == nil && len(raw) > MaxRemovedList {
		err = fmt.Errorf("%d removed members are too many", len(list))
	}
	if err != nil {
		return nil, false, err
	}
	r.list, r.raw, r.sum = slices.Clone(list), raw, SumOf(raw)
	return r.sum, true, nil
}

// ForgetAll drops the records of removed members.
func (d *Directory) ForgetAll(removed []identity.PeerID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	changed := false
	for _, p := range removed {
		if p != d.self && d.entries[p] != nil {
			d.forget(p)
			changed = true
		}
	}
	if changed {
		d.tell()
	}
}

// RemovedList is the list of removed members that this node has, as JSON, and its digest.
func (d *Directory) RemovedList() (raw, sum []byte) { return d.removed.get() }

// SetRemoved takes a list that another node has told, if it is the leader's, and gives its members.
func (d *Directory) SetRemoved(raw, sum []byte) ([]identity.PeerID, error) {
	return d.removed.set(raw, sum)
}

// ReplaceRemoved takes the list of this node, which leads. It gives its digest, and says whether
// it is another one than before.
func (d *Directory) ReplaceRemoved(list []identity.PeerID) (sum []byte, news bool, err error) {
	return d.removed.replace(list)
}
