package registry

import (
	"google.golang.org/protobuf/reflect/protoreflect"
)

// The kind of an operation is its field number in Op. An older version skips kinds that it does not know, so a kind
// must not be proposed until every node that stores the registry supports it.

// lastUnrecordedKind is the newest operation kind that a snapshot does not record, because every release supports it.
const lastUnrecordedKind = 30

func kinds() protoreflect.OneofDescriptor {
	return (*Op)(nil).ProtoReflect().Descriptor().Oneofs().Get(0)
}

// Kind returns the operation's kind, or 0 if the operation is empty or unknown to this version.
func (x *Op) Kind() int {
	if field := x.ProtoReflect().WhichOneof(kinds()); field != nil {
		return int(field.Number())
	}
	return 0
}

// NewestAppliedKind returns the newest operation kind that has been applied. Every node that stores the registry must
// support this kind.
func (s *State) NewestAppliedKind() int { return s.newest }

// NewestKind returns the newest operation kind that this version supports.
func NewestKind() (newest int) {
	fields := kinds().Fields()
	for i := range fields.Len() {
		newest = max(newest, int(fields.Get(i).Number()))
	}
	return newest
}
