package wire

import "time"

// Protocol is the name of the mesh protocol.
const Protocol = "volume/1"

// Operations of a Request.
const (
	Check   = "check"   // verify that the volumes exist, and report their history and the state of a standby copy
	Measure = "measure" // report the volumes' disk usage
	Idle    = "idle"    // verify that no task can write to the volumes, and raise them to Generation
	Read    = "read"    // sent by the Peer of a Publish; the stream then carries package mirror's protocol
	Backup  = "backup"  // write an archive to Store, or as data frames
	Restore = "restore" // fill the volumes from an archive in Store, or from data frames
	Merge   = "merge"   // apply an archive of package merge to a group volume
	List    = "list"    // send the backups of Service in Store as JSON, in data frames; names no volumes
	Verify  = "verify"  // read and check the backup that Store names; names no volumes
	Fetch   = "fetch"   // send the backup that Restore would read from Store, in data frames; names no volumes
)

// EncryptedBackup is sent in place of Backup if the request has a Recipient.
const EncryptedBackup = "encrypted-backup"

// Operations for standby copies. A copy always has the data of one complete pass, or has never had any.
const (
	// Publish lets Peer read one pass with Ticket, as long as this stream is open. It freezes the tasks briefly, to get a
	// crash-consistent state.
	Publish = "publish"
	// Follow runs one pass from the Sources that Peer has published. Its result means that the pass is durable.
	Follow = "follow"
	// Settle ends any pass, and reports the Time of the last complete one, which the volumes then contain. It fails
	// permanently if there is none. The volumes can then be used or exported, until a Follow with a higher Sequence.
	Settle = "settle"
	// VerifyCopy reads all data of a copy, and compares it with the source's digest from the last pass. It needs no
	// source. It reports Time and Verified, which is zero if the copy has no digest of its content. If the
	// error is Damaged, the next pass repairs the copy. A Backup of a copy makes the same check.
	VerifyCopy = "verify-copy"
)

// Snapshot captures volumes at one instant, and keeps that state as long as this stream is open. A Backup with the same
// Ticket archives some of them.
const Snapshot = "snapshot"

// Fill is like Follow for the new volumes of a move. They have no earlier pass to protect, so it writes in place.
const Fill = "fill"

// PassOptions modify a Publish, and are repeated in its Follow.
type PassOptions struct {
	ForFill bool `json:"forFill,omitempty"` // freeze nothing, and leave the passes of the standby copy alone
	Stopped bool `json:"stopped,omitempty"` // fail if a task has the volumes; one round then gives their exact state
	Compare bool `json:"compare,omitempty"` // have the target hash all its data, which repairs any damage
}

// Request is a request to a node.
type Request struct {
	Operation string       `json:"operation"`
	Volumes   []Volume     `json:"volumes,omitempty"`
	Group     *GroupVolume `json:"group,omitempty"` // replaces Volumes for Backup, Restore and Merge
	// Generation is the highest generation that the volumes may have. See package offers/extension/generation.
	Generation uint64 `json:"generation,omitempty"`
	// With lists the volumes of other instances that must be captured at the same instant. The node appends them to
	// Volumes.
	With []Companion `json:"with,omitempty"`
	// Parts names the owners of the volumes in With, if a Backup writes them to one archive.
	Parts []Part `json:"parts,omitempty"`

	// A node accepts only the term of its current leader. A request that writes to a volume cancels the one before it,
	// and is rejected if a request with a higher sequence number has already arrived.
	Term     uint64 `json:"term,omitempty"`
	Sequence uint64 `json:"sequence,omitempty"`

	Peer     string   `json:"peer,omitempty"`
	Ticket   string   `json:"ticket,omitempty"`
	Sources  []Volume `json:"sources,omitempty"`  // in the order of Volumes
	Lineages []string `json:"lineages,omitempty"` // of Sources

	PassOptions
	// Seeds are volumes on the target of a first pass, or in its trash, that may have most of the data. They are only read.
	Seeds    []Volume `json:"seeds,omitempty"`
	Previous string   `json:"previous,omitempty"` // the Pass of the last Fill, if no other has begun since

	Time     time.Time `json:"time,omitzero"`      // when the leader began this pass of Follow; stored with the copy
	FromCopy bool      `json:"fromCopy,omitempty"` // the volumes of a Backup are a standby copy

	Arrangement *Arrangement `json:"arrangement,omitempty"` // for Arrange
	// MayBeRelocated allows the Backup of volumes whose data has moved to group volumes, because those have their own.
	MayBeRelocated bool `json:"mayBeRelocated,omitempty"`

	Service string `json:"service,omitempty"`
	Index   int    `json:"index,omitempty"`
	Store   *Store `json:"store,omitempty"`

	Recipient  string   `json:"recipient,omitempty"`  // the public age key for Backup
	Identities []string `json:"identities,omitempty"` // the private age keys for Restore and Verify

	// SizePercent is the part of their declared size that the volumes of a Restore have so far, or 0 for all of it.
	SizePercent int `json:"sizePercent,omitempty"`
}

// Volume identifies a persistent volume on a node.
type Volume struct {
	Role string `json:"role"`
	ID   string `json:"id"`
	Path string `json:"path"` // the volume's containerPath
}

// Companion is a volume with the highest generation that it may have.
type Companion struct {
	Volume
	Generation uint64 `json:"generation,omitempty"`
}

// Part is an instance or a group volume whose data is in the archive of another.
type Part struct {
	Service string   `json:"service"`
	Index   int      `json:"index,omitempty"`
	Volumes []Volume `json:"volumes"`
	// Store has the part's own Keep, Node and Since. Without it, the archive is not listed among the part's backups.
	Store *Store `json:"store,omitempty"`
}

// Store is a place for backups.
type Store struct {
	// Location is s3://BUCKET/PREFIX or a directory on the node. If it ends with Extension, it names one backup.
	Location    string `json:"location"`
	Credentials []byte `json:"credentials,omitempty"`
	Scheduled   bool   `json:"scheduled,omitempty"`
	Keep        int    `json:"keep,omitempty"`    // number of scheduled backups to keep; 0 keeps all
	Node        string `json:"node,omitempty"`    // the instance's host name, if the service is global
	Lineage     string `json:"lineage,omitempty"` // limits the choice of the latest backup

	Since time.Time `json:"since,omitzero"` // earlier backups do not expire, and cause no warning
	// OtherDisk makes a Backup only report SameDisk, if Location is on the disk of the volumes.
	OtherDisk bool `json:"otherDisk,omitempty"`
}

// Extension is the file name extension of a backup. Encryption does not change it.
const Extension = ".tar.zst"

// Event reports the progress or the end of an operation.
type Event struct {
	Progress
	Result *Result `json:"result,omitempty"`
	Error  *Error  `json:"error,omitempty"`
}

// Progress describes the current step of an operation.
type Progress struct {
	Step  string `json:"step,omitempty"`
	Done  int64  `json:"done,omitempty"`  // bytes
	Total int64  `json:"total,omitempty"` // bytes; 0 if unknown
}

// Result is the result of an operation.
type Result struct {
	Usage    []int64   `json:"usage,omitempty"`         // bytes in each volume
	Bytes    int64     `json:"bytes,omitempty"`         // size of the archive, or bytes copied
	Lineage  string    `json:"lineage,omitempty"`       // of the backup, or of the restored volumes
	Warning  string    `json:"warning,omitempty"`       // a problem that does not affect the new backup
	Location string    `json:"location,omitempty"`      // where the archive is stored
	Time     time.Time `json:"time,omitzero"`           // when the backup was taken, or the pass began
	Frozen   float64   `json:"frozenSeconds,omitempty"` // how long the backup or pass has frozen the instance

	Lineages   []string `json:"lineages,omitempty"` // of each volume
	Generation uint64   `json:"generation,omitempty"`
	Unfenced   bool     `json:"unfenced,omitempty"` // Idle could not write the generation to disk

	Pass string `json:"pass,omitempty"` // the ID of the pass of a Fill

	Shelved []ShelvedCopy `json:"shelved,omitempty"` // of ListShelved, or the copy that Create has taken out of the trash

	SameDisk  bool   `json:"sameDisk,omitempty"`  // the backup would be lost together with the volumes
	Recipient string `json:"recipient,omitempty"` // the public key for which the backup is encrypted
	Checksum  string `json:"sha256,omitempty"`    // of an encrypted backup, in hexadecimal
	Copy      string `json:"copy,omitempty"`      // the ID of the copy that the leader has read in place of the live volumes

	Volumes []string `json:"volumes,omitempty"` // the names of the volumes in a backup, if it has several parts

	Conflicts    []string `json:"conflicts,omitempty"`    // some of the paths because of which Merge has changed nothing
	MergeDeletes bool     `json:"mergeDeletes,omitempty"` // Merge supports deletions, which 0.7.0 does not

	// These describe a standby copy after Check, Follow, Settle or VerifyCopy.
	Verified time.Time `json:"verified,omitzero"`  // when all its content was last checked; zero if never, or if Damaged
	Damaged  bool      `json:"damaged,omitempty"`  // it has failed a check since its last pass
	Damage   string    `json:"damage,omitempty"`   // the files that have failed it, if the node knows them
	Repaired bool      `json:"repaired,omitempty"` // it was damaged before this pass

	Spacing Spacing `json:"spacing,omitzero"` // of Publish
}

// Spacing limits the share of the time for which passes freeze an instance. It follows from the source's last pass,
// even if that has failed. It is zero if the passes need no limit. Only scheduled passes obey it.
type Spacing struct {
	Interval    time.Duration `json:"interval,omitempty"`    // the least time from the start of one pass to the next
	Remaining   time.Duration `json:"remaining,omitempty"`   // until the next pass may start
	Frozen      time.Duration `json:"frozen,omitempty"`      // by the last pass
	CannotClone bool          `json:"cannotClone,omitempty"` // large files were read during that freeze
}

// UnnamedDamage stands in for an empty Result.Damage.
const UnnamedDamage = "its content differs from its last pass"

// Error is the failure of an operation.
type Error struct {
	Message   string `json:"message"`
	Missing   bool   `json:"missing,omitempty"`   // the node does not have a volume of the request
	Permanent bool   `json:"permanent,omitempty"` // a retry cannot succeed
	Damaged   bool   `json:"damaged,omitempty"`   // the backup or copy was read, and has failed verification
	Outdated  bool   `json:"outdated,omitempty"`  // a volume is newer than the request expects
	Replaced  bool   `json:"replaced,omitempty"`  // a user has deleted or replaced the copy of an Install
	InUse     bool   `json:"inUse,omitempty"`     // a task mounts what Merge or Arrange would change

	Unreserved bool `json:"unreserved,omitempty"` // the copy of an Install belongs to a claim that has no reservation here

	Volume string `json:"volume,omitempty"` // the ID of the volume that is Missing or Outdated, if known
	Damage string `json:"damage,omitempty"` // see Result
}

func (e *Error) Error() string { return e.Message }
