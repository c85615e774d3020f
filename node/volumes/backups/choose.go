package backups

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Expired returns the backups that retention deletes after one was written. all is a result of ForService. Only
// scheduled backups of the same instance and lineage expire. The written one never does, even if the clock was set
// back. Nothing expires unless it is listed as verified, and only verified backups count toward keep.
//
// No backup expires that was taken up to since, which may be zero. The instance has then returned to other data, so
// such a backup may have writes that all later ones lack.
func Expired(all []Backup, written Backup, keep int, since time.Time) (expired []Backup) {
	if keep <= 0 || written.Lineage == "" || !ContainsVerified(all, written) {
		return nil
	}
	kept := 1
	for _, b := range slices.Backward(all) {
		isOwn := b.Lineage == written.Lineage && b.Index == written.Index && b.Time.After(since)
		switch {
		case !isOwn || b.Manual || b.Name() == written.Name():
			continue
		case kept >= keep:
			expired = append(expired, b)
		case b.Verified:
			kept++
		}
	}
	slices.Reverse(expired)
	return expired
}

// ContainsVerified reports whether a backup is in a list, and verified.
func ContainsVerified(all []Backup, written Backup) bool {
	return slices.ContainsFunc(all, func(b Backup) bool { return b.Verified && b.Name() == written.Name() })
}

// Query selects the backups of one instance.
type Query struct {
	Index int
	// Node replaces Index for a global service, whose indexes depend on the order in which the nodes have joined.
	Node string
	// Lineage is that of the instance's lost volume, or "" if it is unknown. It overrules only older backups, because
	// it may come from a stale snapshot of the replicated state.
	Lineage string
	// Since excludes the backups up to that time, because the instance has abandoned their data. It may be zero.
	Since time.Time
}

// Matches reports whether a backup is of the query's instance.
func (q Query) Matches(b Backup) bool {
	if q.Node != "" {
		return SafeHost(b.Node) == SafeHost(q.Node)
	}
	return b.Index == q.Index
}

// Errors of Latest.
var (
	ErrNoBackup  = errors.New("there is no verified backup of the instance")
	ErrNoneSince = errors.New("the instance has no backup since its data was last restored, reverted or attached")
	ErrAmbiguous = errors.New("the instance has backups of different volumes")
)

// Latest returns an instance's newest backup. all is a result of ForService. Latest does not choose between lineages,
// because the newer one may be the empty replacement of a lost volume. The exception is a branch that began after the
// other one had ended. It skips unverified backups, except for those without a lineage, which were never verified.
func Latest(all []Backup, q Query) (Backup, error) {
	all = slices.DeleteFunc(slices.Clone(all), func(b Backup) bool {
		return !q.Matches(b) || !b.Verified && b.Lineage != "" || !q.Since.IsZero() && !b.Time.After(q.Since)
	})
	if len(all) == 0 && !q.Since.IsZero() {
		return Backup{}, ErrNoneSince
	}
	var heads []Backup // the newest backup of each lineage, newest first
	for _, b := range slices.Backward(all) {
		supersedes := func(head Backup) bool {
			return b.precedes(head) || LineageOrigin(b.Lineage) == LineageOrigin(head.Lineage) && b.Lineage != q.Lineage &&
				!slices.ContainsFunc(all, func(o Backup) bool { return o.Lineage == head.Lineage && !o.Time.After(b.Time) })
		}
		if !slices.ContainsFunc(heads, supersedes) {
			heads = append(heads, b)
		}
	}
	switch {
	case !slices.ContainsFunc(heads, func(b Backup) bool { return q.Lineage == "" || b.Lineage == q.Lineage }):
		return Backup{}, ErrNoBackup
	case len(heads) == 1, q.Lineage != "" && heads[0].Lineage == q.Lineage:
		return heads[0], nil
	}
	return Backup{}, fmt.Errorf("%w, such as %s and %s", ErrAmbiguous, heads[0].Name(), heads[1].Name())
}

// inferredPrefix begins the lineage of data from before lineages. See lineage.Inferred.
const inferredPrefix = "0"

// precedes reports whether b counts as an earlier state of the data in a newer backup.
func (b Backup) precedes(newer Backup) bool {
	return b.Lineage == newer.Lineage || b.Lineage == "" && strings.HasPrefix(newer.Lineage, inferredPrefix)
}
