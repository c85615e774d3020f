package resource

import (
	"bytes"
	"encoding/binary"
	"slices"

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

func (k *kind) plain() bool {
	return len(k.stack) == 0 && k.disk == nil && k.provider == "" && !k.revocable && !k.shared
}

func newKind(k kind) *kind {
	if k.plain() {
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
	kept.key = string(kept.encode(make(encoder, 0, usualKeySize)))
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

// usualKeySize is enough for the key of a service's volume, which can then be built on the stack.
const usualKeySize = 512

// encode appends the key that identifies the kind. It omits the fields that Mesos ignores in comparisons, which are
// DiskInfo.volume and Persistence.principal. The order of labels does not affect the result.
func (k *kind) encode(e encoder) encoder {
	e = append(append(e, k.role()...), 0)
	e = e.flag(k.revocable, k.shared, k.disk != nil).text(k.provider).number(len(k.stack))
	for _, r := range k.stack {
		e = e.number(int(r.GetType())).text(r.GetRole()).optional(r.Principal).flag(r.Labels != nil).labels(r.Labels)
	}
	if p := k.disk.GetPersistence(); p != nil {
		e = e.optional(p.Id)
	} else {
		e = e.optional(nil)
	}
	if s := k.disk.GetSource(); s != nil {
		e = e.number(1+int(s.GetType())).flag(s.Path != nil, s.Mount != nil, s.Metadata != nil)
		if s.Path != nil {
			e = e.optional(s.Path.Root)
		}
		if s.Mount != nil {
			e = e.optional(s.Mount.Root)
		}
		e = e.optional(s.Vendor).optional(s.Id).optional(s.Profile).labels(s.Metadata)
	}
	return e
}

// The methods of an encoder append a value.
type encoder []byte

func (e encoder) number(n int) encoder  { return binary.AppendUvarint(e, uint64(n)) }
func (e encoder) text(s string) encoder { return append(e.number(len(s)), s...) }

func (e encoder) optional(s *string) encoder {
	if s == nil {
		return e.flag(false)
	}
	return e.flag(true).text(*s)
}

func (e encoder) flag(flags ...bool) encoder {
	for _, f := range flags {
		b := byte(0)
		if f {
			b = 1
		}
		e = append(e, b)
	}
	return e
}

func (e encoder) labels(l *mesos.Labels) encoder {
	all, spans := make(encoder, 0, usualKeySize), make([][2]int, 0, 4)
	for _, label := range l.GetLabels() {
		begin := len(all)
		all = all.text(label.GetKey()).optional(label.Value)
		spans = append(spans, [2]int{begin, len(all)})
	}
	slices.SortFunc(spans, func(a, b [2]int) int { return bytes.Compare(all[a[0]:a[1]], all[b[0]:b[1]]) })
	e = e.number(len(all))
	for _, s := range spans {
		e = append(e, all[s[0]:s[1]]...)
	}
	return e
}
