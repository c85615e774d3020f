package storage

import (
	"cmp"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/storage/protection"
)

// Kinds of a Move.
const (
	Relocation = "move"
	Restore    = "restore"
	Revert     = "revert"   // a finished move that was reverted
	Recovery   = "recovery" // the instance continues from a copy of its current data
	Attachment = "attach"   // the instance gets any other copy
)

// Move is the stored state of a move. Readers get copies.
type Move struct {
	ID        string `json:"id"`
	Service   string `json:"service"`
	Index     int    `json:"index"`
	Kind      string `json:"kind"`
	Phase     string `json:"phase"`
	Attempt   int    `json:"attempt"`             // grows whenever the worker's current work becomes obsolete
	Reverting bool   `json:"reverting,omitempty"` // the instance is returning to Secondary, which needs no data

	Source   string `json:"source,omitempty"` // ID of the instance whose volumes are copied
	FromHost string `json:"fromHost,omitempty"`
	Agent    string `json:"agent"` // the target
	Host     string `json:"host"`
	Archive  string `json:"archive,omitempty"` // location of the backup to restore; "" if a user uploads it
	Secret   string `json:"secret,omitempty"`  // holds the credentials for Archive
	Upload   string `json:"upload,omitempty"`  // identifies the uploaded file

	KeySecret string `json:"keySecret,omitempty"` // replaces the service's backup.keySecret for a restore
	// SizePercent is the part of their size that the new volumes get until the switch, or 0 for all of it.
	SizePercent int `json:"sizePercent,omitempty"`
	// From is the copy that a recovery or attachment uses, or the standby copy that a relocation updates and switches to.
	// The move does not own it.
	From *Copy `json:"-"`
	// FromLineage is set if From is a standby copy, which must still have a complete pass of this lineage.
	FromLineage string `json:"fromLineage,omitempty"`
	// Instant is the time of From according to the records. Once the move is ready, Transfer has that of its node.
	Instant time.Time `json:"instant,omitzero" since:"8,optional"`
	// SourceDown means that the instance's volumes were unavailable, so the switch does not wait for its task to end.
	SourceDown bool `json:"sourceDown,omitempty"`
	// OnDamage tells whether From is used without a check.
	OnDamage protection.DamagePolicy `json:"acceptDamage,omitempty"`

	// Together is the same for the moves that stop their users and switch at the same time.
	Together string `json:"together,omitempty"`

	// Secondary is the copy that the index does not use: the new one before the switch, and the old one after it.
	Secondary *Copy `json:"-"`
	// Successor is the ID of the instance that replaced Secondary at the switch. It is empty before the switch, and
	// in the records of some old moves, for which it cannot be derived.
	Successor string `json:"successor,omitempty"`

	Started  time.Time `json:"started"`
	Stopped  time.Time `json:"stopped,omitzero"` // when the instance was asked to stop
	Finished time.Time `json:"finished,omitzero"`
	Error    string    `json:"error,omitempty"` // the last error; unless Phase is Failed, the step is retried
	Transfer Transfer  `json:"transfer,omitzero"`
	// Unfenced means that the node with the retained volumes could not write to its disk that the instance has left.
	Unfenced bool `json:"unfenced,omitempty"`

	Waiting string `json:"-"` // why the move cannot leave the phase Reserving, Ready or Stopping
	Current *Copy  `json:"-"` // in a reader's copy: the live copy of the index, or nil
	Copier  Copier `json:"-"` // in the worker's copy

	Trimming   TrimState      `json:"-"`
	Trim       placement.Trim `json:"-"`
	Rechecking bool           `json:"-"` // a timer will reconcile the service
}

// Copier tells the worker how to transfer the data of a move.
type Copier struct {
	Seeds    []placement.Reservation // see ChooseSeeds
	Interval time.Duration           // of the standby copy that the move updates; 0 if it has none
}

// Transfer describes the data that a move has transferred.
type Transfer struct {
	Bytes      int64     `json:"bytes,omitempty"`
	Seconds    float64   `json:"seconds,omitempty"`
	Archive    string    `json:"archive,omitempty"` // the backup that was restored
	BackupTime time.Time `json:"backupTime,omitzero"`
	Lineage    string    `json:"lineage,omitempty"` // of the restored volumes
}

// TrimState tracks the release of the CPUs, memory and ports that are reserved with the retained volumes.
type TrimState int

// The states of trimming, in order.
const (
	TrimUnstarted TrimState = iota
	TrimWantsOffers
	TrimPassive // done, or the node is not being offered; its offers are still used if they come
)

// CopiesInstance reports whether the move copies the volumes of the running instance.
func (m *Move) CopiesInstance() bool { return m.Kind == Relocation && !m.Reverting }

// UpdatesStandby reports whether the move copies the instance into its standby copy.
func (m *Move) UpdatesStandby() bool { return m.From != nil && m.CopiesInstance() }

// RestoresCopy reports whether the move replaces the instance's data with that of a copy.
func (m *Move) RestoresCopy() bool { return m.From != nil && !m.CopiesInstance() }

// Reads reports whether the move still needs the copy with the given instance ID.
func (m *Move) Reads(id string) bool { return m.From != nil && m.From.ID() == id }

// InPlace reports whether the instance is about to start on From itself.
func (m *Move) InPlace() bool { return m.Secondary != nil && m.Reads(m.Secondary.ID()) }

// KeepsLineage reports whether the new volumes continue the data of the old ones.
func (m *Move) KeepsLineage() bool {
	return (m.Kind == Relocation || m.Kind == Recovery) && !m.Reverting
}

// ByStart sorts moves, oldest first.
func ByStart(a, b *Move) int { return cmp.Or(a.Started.Compare(b.Started), cmp.Compare(a.ID, b.ID)) }

// MoveOutcome is the result of the worker's attempt at a phase of a move.
type MoveOutcome int

// Outcomes of a MoveReport.
const (
	Progressing       MoveOutcome = iota // the attempt has got past the last error
	Copied                               // the secondary volumes are complete, apart from the instance's latest changes
	Finalized                            // the old volumes are idle, and the secondary volumes are complete and durable
	Interrupted                          // the attempt has failed, and will be repeated
	NotCreated                           // the target's agent does not have the secondary volumes
	FailedPermanently                    // no further attempt can succeed
	Outdated                             // a node has newer volumes than the move expects
	Damaged                              // From has failed its check; the error names the files
	NoCommonBackup                       // the store is readable, but has no backups of one instant for the writer
)

// MoveReport is a report of the worker.
type MoveReport struct {
	ID       string
	Attempt  int
	Outcome  MoveOutcome
	Error    string
	Transfer Transfer // with Copied, and with Progressing after the first of several passes
	Unfenced bool     // with Finalized; see Move
}
