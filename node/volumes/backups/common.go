package backups

import "slices"

// Listing holds the backups of one volume, oldest first, and the query for its data.
type Listing struct {
	Backups []Backup
	Query   Query
}

// SharesInstantWith reports whether the backups of two volumes are known to be from one instant. Names have only whole
// seconds, which suffice for a schedule. A manual backup has all volumes of its instant in one file.
func (b Backup) SharesInstantWith(other Backup) bool {
	if b.Manual || other.Manual {
		return b.File() == other.File()
	}
	return b.Time.Equal(other.Time)
}

// At returns an instance's backup of the same instant as another volume's, even if it is unverified. It fails with
// ErrNoBackup or ErrAmbiguous.
func At(all []Backup, q Query, other Backup) (Backup, error) {
	all = slices.DeleteFunc(slices.Clone(all), func(b Backup) bool { return !q.Matches(b) || !b.SharesInstantWith(other) })
	if len(all) == 0 {
		return Backup{}, ErrNoBackup
	}
	if slices.ContainsFunc(all, func(b Backup) bool { return b.Lineage != all[0].Lineage }) {
		return Backup{}, ErrAmbiguous
	}
	return all[max(0, slices.IndexFunc(all, func(b Backup) bool { return b.Verified }))], nil
}

// LatestCommon returns each volume's backup of the latest instant at which all were backed up, or nil if there is none.
func LatestCommon(all []Listing) []Backup {
	all = slices.Clone(all)
	for {
		var heads []Backup
		for _, l := range all {
			head, err := Latest(l.Backups, l.Query)
			if err != nil {
				return nil
			}
			heads = append(heads, head)
		}
		isApart := func(b Backup) bool { return !b.SharesInstantWith(heads[0]) }
		if !slices.ContainsFunc(heads, isApart) {
			return heads
		}

		// Each round drops at least one head: it is too late, or some volume has no backup of its instant.
		oldest := slices.MinFunc(heads, func(a, b Backup) int { return a.Time.Compare(b.Time) })
		dropped := slices.DeleteFunc(slices.Clone(heads), func(b Backup) bool { return isInAll(all, b) })
		if len(dropped) == 0 {
			dropped = []Backup{slices.MaxFunc(heads, Compare)}
		}
		isUnusable := func(b Backup) bool { return b.Time.After(oldest.Time) || slices.Contains(dropped, b) }
		for n := range all {
			all[n].Backups = slices.DeleteFunc(slices.Clone(all[n].Backups), isUnusable)
		}
	}
}

// isInAll reports whether each volume has a backup of the same instant as b.
func isInAll(all []Listing, b Backup) bool {
	return !slices.ContainsFunc(all, func(l Listing) bool { return !slices.ContainsFunc(l.Backups, b.SharesInstantWith) })
}
