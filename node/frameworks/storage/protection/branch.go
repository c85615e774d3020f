package protection

import (
	"slices"
	"time"
)

// Branch identifies the newest known backup of the data in one set of volumes. After a restore, that is at first the
// backup that was restored.
type Branch struct {
	Source   string    `json:"instanceId"`
	Lineage  string    `json:"lineage,omitempty"` // of the volumes; "" if it is unknown
	Location string    `json:"location,omitempty"`
	Time     time.Time `json:"time,omitzero"` // of the newest backup that is not on the volumes' disk
	// Since is when a restore, revert or attach made this data live. Earlier backups may hold abandoned data.
	Since time.Time `json:"since,omitzero"`

	// The secrets with which Location was restored, if it was.
	Secret    string `json:"secret,omitempty"`
	KeySecret string `json:"keySecret,omitempty"`
}

const maxBranches = 8

// With returns the branch after another backup of its volumes.
func (b Branch) With(backup BackupResult) Branch {
	b.Lineage, b.Location, b.Secret, b.KeySecret = backup.Lineage, backup.Location, "", ""
	if !backup.SameDisk {
		b.Time = backup.Time
	}
	return b
}

// BranchOf returns the branch of an instance ID's volumes, and whether anything is known about it. r may be nil.
func (r *BackupResult) BranchOf(source string) (Branch, bool) {
	b := Branch{Source: source}
	if r == nil {
		return b, false
	}
	if at := slices.IndexFunc(r.Branches, func(b Branch) bool { return b.Source == source }); at >= 0 {
		return r.Branches[at], true
	}
	if r.Source == source {
		return b.With(*r), true
	}
	return b, false
}

// SetBranch adds or replaces a branch.
func (r *BackupResult) SetBranch(b Branch) {
	others := slices.DeleteFunc(slices.Clone(r.Branches), func(o Branch) bool { return o.Source == b.Source })
	r.Branches = append(others[max(0, len(others)+1-maxBranches):], b)
}

// Succeed records a scheduled backup. It stores a branch only if the other fields do not imply it.
func (r *BackupResult) Succeed(backup BackupResult) {
	before, _ := r.BranchOf(backup.Source)
	backup.Branches = r.Branches
	*r = backup
	if implied, _ := r.BranchOf(backup.Source); implied != before.With(backup) {
		r.SetBranch(before.With(backup))
	}
}
