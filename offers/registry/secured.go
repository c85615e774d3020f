package registry

// SecuredKey is the entry that marks a cluster as secured. It is stored with the users, because every node has a copy
// of them. No user can have this name.
const SecuredKey = "muster:secured"

const securedStore = "users" // acl.UsersStore

// Secured reports whether the cluster requires credentials and TLS, and confines the members that cannot vote.
func (s *State) Secured() bool { return s.Entry(securedStore, SecuredKey) != nil }

// SecureOp returns the operation that secures a cluster.
func SecureOp() *Op { return UpdateEntriesOp(securedEntry()) }

// Secures reports whether x is the SecureOp.
func (x *Op) Secures() bool {
	entries := x.UpdatedEntries()
	return len(entries) == 1 && entries[0].GetStore() == securedStore && entries[0].GetKey() == SecuredKey
}

// MarkSecured secures a private copy of the state, such as the master's, after SecureOp was committed.
func (s *State) MarkSecured() { s.replaceEntries([]*Entry{securedEntry()}) }

func securedEntry() *Entry {
	return &Entry{Store: new(securedStore), Key: new(SecuredKey), Value: []byte(`{"name":"` + SecuredKey + `"}`)}
}
