package resource

import (
	"encoding/binary"
	"slices"
	"strings"

	"muster/offers/mesos"
)

// kind holds the metadata of a resource, such as its reservations and disk info. It does not include the name, the
// amount or the allocation role. A kind is immutable. A nil *kind stands for a plain resource without such metadata.
type kind struct {
	key         string                            // identifies the kind and defines its sort order
	stack       []*mesos.Resource_ReservationInfo // reservations, least refined first
	disk        *mesos.Resource_DiskInfo
	provider    string
	revocable   bool
	shared      bool
	indivisible bool // the resource can be used only as a whole
}

func newKind(k kind) *kind {
	if len(k.stack) == 0 && k.disk == nil && k.provider == "" && !k.revocable && !k.shared {
		return nil
	}
	kept := k // copy, so that k does not escape to the heap for plain resources
	source := k.disk.GetSource()
	switch source.GetType() {
	case mesos.Resource_DiskInfo_Source_MOUNT, mesos.Resource_DiskInfo_Source_BLOCK:
		kept.indivisible = true
	case mesos.Resource_DiskInfo_Source_RAW:
		kept.indivisible = source.Id != nil
	}
	if k.disk.GetPersistence() != nil {
		kept.indivisible = true
	}
	kept.key = kept.encode()
	return &kept
}

func (k *kind) id() string {
	if k == nil {
		return ""
	}
	return k.key
}

// role returns the role that the resource is reserved for, or "" if it is unreserved.
func (k *kind) role() string {
	if k == nil || len(k.stack) == 0 {
		return ""
	}
	return k.stack[len(k.stack)-1].GetRole()
}

func (k *kind) isRevocable() bool  { return k != nil && k.revocable }
func (k *kind) isShared() bool     { return k != nil && k.shared }
func (k *kind) isPersistent() bool { return k != nil && k.disk.GetPersistence() != nil }

// encode returns the string that identifies the kind. It omits the fields that Mesos ignores in comparisons, which are
// DiskInfo.volume and Persistence.principal. The order of labels does not affect the result.
func (k *kind) encode() string {
	e := encoder(append([]byte(k.role()), 0))
	e.flag(k.revocable, k.shared, k.disk != nil)
	e.text(k.provider)
	e.number(len(k.stack))
	for _, r := range k.stack {
		e.number(int(r.GetType()))
		e.text(r.GetRole())
		e.optional(r.Principal)
		e.flag(r.Labels != nil)
		e.labels(r.Labels)
	}
	if p := k.disk.GetPersistence(); p != nil {
		e.optional(p.Id)
	} else {
		e.optional(nil)
	}
	if s := k.disk.GetSource(); s != nil {
		e.number(1 + int(s.GetType()))
		e.flag(s.Path != nil, s.Mount != nil, s.Metadata != nil)
		if s.Path != nil {
			e.optional(s.Path.Root)
		}
		if s.Mount != nil {
			e.optional(s.Mount.Root)
		}
		e.optional(s.Vendor)
		e.optional(s.Id)
		e.optional(s.Profile)
		e.labels(s.Metadata)
	}
	return string(e)
}

type encoder []byte

func (e *encoder) number(n int) { *e = binary.AppendUvarint(*e, uint64(n)) }

func (e *encoder) text(s string) {
	e.number(len(s))
	*e = append(*e, s...)
}

func (e *encoder) optional(s *string) {
	e.flag(s != nil)
	if s != nil {
		e.text(*s)
	}
}

func (e *encoder) flag(flags ...bool) {
	for _, f := range flags {
		b := byte(0)
		if f {
			b = 1
		}
		*e = append(*e, b)
	}
}

func (e *encoder) labels(l *mesos.Labels) {
	var texts []string
	for _, label := range l.GetLabels() {
		var one encoder
		one.text(label.GetKey())
		one.optional(label.Value)
		texts = append(texts, string(one))
	}
	slices.Sort(texts)
	e.text(strings.Join(texts, ""))
}
