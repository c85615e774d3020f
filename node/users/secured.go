package users

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"time"

	"muster/isolate/durable"
	"muster/offers/acl"
	"muster/offers/registry"
	"muster/offers/registry/gate"
)

// markerSuffix names the empty file, next to the copy of the users, that records that the cluster is secured. It has no
// contents that could be damaged.
const markerSuffix = ".secured"

// Secured reports whether the cluster is secured. Once true, it stays true, whatever a later leader sends.
func (r *Replica) Secured() bool { return r.secured.Load() }

// WhenSecured returns a channel that is closed once the cluster is secured.
func (r *Replica) WhenSecured() <-chan struct{} { return r.whenSecured }

func (r *Replica) setSecured() {
	if !r.secured.Swap(true) {
		close(r.whenSecured)
	}
}

// MarkSecured records that the cluster is secured. It takes effect even if it cannot be stored.
func (r *Replica) MarkSecured() {
	r.setSecured()
	if r.securedStored.Swap(true) {
		return
	}
	if err := durable.WriteFile(r.file+markerSuffix, nil, 0o600); err != nil {
		r.securedStored.Store(false)
		r.log.Error("failed to record that the cluster is secured", "err", err)
	}
}

func (r *Replica) loadSecured() {
	if _, err := os.Lstat(r.file + markerSuffix); !errors.Is(err, fs.ErrNotExist) {
		r.securedStored.Store(true)
		r.MarkSecured()
	}
}

// DeleteReplica deletes the files of a node that is no longer a member of its cluster.
func DeleteReplica(file string) error {
	return errors.Join(os.RemoveAll(file), os.RemoveAll(file+markerSuffix))
}

// FirstAdmin returns the operation that adds the first user to a new cluster, and that user's token.
func FirstAdmin(name string) (*registry.Op, IssuedToken, error) {
	if err := checkName(name); err != nil {
		return nil, IssuedToken{}, err
	}
	now := time.Now().UTC().Truncate(time.Millisecond)
	a := all{name: {Name: name, Grant: acl.Grant{Role: acl.Admin}, Created: now}}
	token, err := a.issue(name, now, TokenRequest{})
	if err != nil {
		return nil, token, err
	}
	value, err := json.Marshal(a[name])
	entry := &registry.Entry{Store: new(acl.UsersStore), Key: &name, Value: value}
	return registry.UpdateEntriesOp(gate.V0, entry), token, err
}
