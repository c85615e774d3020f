package registry

import (
	"errors"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// A kind of operation is known by its number in Op. A version passes over kinds that came
// after it, so none may be proposed before all that keep the registry know it.

// ErrTooNew: an operation was not taken; a member's version would pass over it.
var ErrTooNew = errors.New("not all members of the quorum know this operation yet: upgrade them first")

// CommonKind is the newest kind that every version knows.
const CommonKind = 30

func kinds() protoreflect.OneofDescriptor {
	return (*Op)(nil).ProtoReflect().Descriptor().Oneofs().Get(0)
}

// Kind is that of an operation, 0 if none that this version knows is set.
func (x *Op) Kind() int {
	if field := x.ProtoReflect().WhichOneof(kinds()); field != nil {
		return int(field.Number())
	}
	return 0
}

// Newest is the newest kind that was applied: whoever keeps the registry knows it.
func (s *State) Newest() int { return s.newest }

// NewestKind is the newest that this version knows.
func NewestKind() (newest int) {
	fields := kinds().Fields()
	for i := range fields.Len() {
		newest = max(newest, int(fields.Get(i).Number()))
	}
	return newest
}
