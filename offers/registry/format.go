package registry

import (
	"cmp"
	"fmt"

	"muster/offers/registry/gate"
)

// RaiseFormatOp returns the operation after which only releases that support a format can store the state. For
// gate.Current, it finishes the upgrade.
func RaiseFormatOp(format gate.Format) *Op {
	switch format {
	case gate.Previous:
		return &Op{Op: &Op_UpdateFormat7Entries{&UpdateEntries{}}}
	case gate.Current:
		return &Op{Op: &Op_UpdateFormat8Entries{&UpdateEntries{}}}
	}
	panic(fmt.Sprintf("format %d has no operation kind", format))
}

// PreviousKind returns the newest operation kind that the previous release supports.
func PreviousKind() int { return finishKind - 1 }

// finishKind is the first operation kind of gate.Current.
const finishKind = 45

// FinishesUpgrade reports whether x raises the format to gate.Current.
func (x *Op) FinishesUpgrade() bool { return x.Kind() == finishKind }

// UpgradeFinished reports whether the cluster may use the features of this release, because it can no longer be rolled
// back. That is true from the start for a cluster that this release has created.
func (s *State) UpgradeFinished() bool { return FormatOfKind(s.newest) == gate.Current }

// FormatOfKind returns the format of a release whose newest operation kind is kind, or 0 if it is older than
// gate.Previous.
func FormatOfKind(kind int) gate.Format {
	switch {
	case kind >= finishKind:
		return gate.Current
	case kind == PreviousKind():
		return gate.Previous
	}
	return 0
}

// UpdatedEntries returns the entries of an UpdateEntriesOp, and nil for other operations. Stored logs have such updates
// under the kind of each earlier format too.
func (x *Op) UpdatedEntries() []*Entry {
	return cmp.Or(x.GetUpdateEntries(), x.GetUpdateNewerEntries(), x.GetUpdateNetworkEntries(),
		x.GetUpdateApplicationEntries(), x.GetUpdateFormat4Entries(), x.GetUpdateFormat5Entries(),
		x.GetUpdateFormat6Entries(), x.GetUpdateFormat7Entries(), x.GetUpdateFormat8Entries()).GetEntries()
}
