package backups

import "slices"

// Listing holds the backups of one volume, oldest first, and the query for its data.
type Listing struct {
	Backups []Backup
	Query   Query
}

// LatestCommon returns the first volume's backup of the latest instant at which all volumes were backed up.
func LatestCommon(all []Listing) (_ Backup, found bool) {
	all = slices.Clone(all)
	for {
		var heads []Backup
		for _, l := range all {
			head, err := Latest(l.Backups, l.Query)
			if err != nil {
				return Backup{}, false
			}
			heads = append(heads, head)
		}
		oldest := slices.MinFunc(heads, func(a, b Backup) int { return a.Time.Compare(b.Time) })
		isLater := func(b Backup) bool { return b.Time.After(oldest.Time) }
		if !slices.ContainsFunc(heads, isLater) {
			return heads[0], true
		}
		for n := range all {
			all[n].Backups = slices.DeleteFunc(slices.Clone(all[n].Backups), isLater)
		}
	}
}
