package users

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"time"

	"muster/isolate/lib/durable"
	"muster/offers/acl"
	"muster/offers/registry"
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

// IsMarkedSecured reports whether the node whose copy of the users is in file has learned that the cluster is secured.
func IsMarkedSecured(file string) bool {
	_, err := os.Lstat(file + markerSuffix)
	return !errors.Is(err, fs.ErrNotExist)
}

func (r *Replica) loadSecured() {
	if IsMarkedSecured(r.file) {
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
	a := all{name: {Name: name, Grant: acl.Grant{Role: acl.Admin}, Created: now, AddedBy: acl.Root}}
	token, err := a.issue(name, now, TokenRequest{Caller: Caller{Name: acl.Root}})
	if err != nil {
		return nil, token, err
	}
	value, err := json.Marshal(a[name])
	entry := &registry.Entry{Store: new(acl.UsersStore), Key: &name, Value: value}
	return registry.UpdateEntriesOp(entry), token, err
}

// NeedsAdmin reports whether the cluster lacks an admin with the given name, or any admin if the name is "". It returns
// an error if no admin could be added with that name.
func (s *Store) NeedsAdmin(name string) (bool, error) {
	users, err := s.table.List()
	switch role := users[name].Role; {
	case err != nil, role == acl.Admin:
		return false, err
	case name == "":
		return !all(users).hasAdmin(), nil
	case role != "":
		return false, invalid("admin: user %q is a %s: choose another name, or use `muster user set`", name, role)
	}
	return true, checkName(name)
}
