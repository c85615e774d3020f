package storage

import "slices"

// Deletion selects the volumes that `down` deletes.
type Deletion struct {
	All      bool     // every volume that is not external
	NoFile   bool     // the project was selected only by its name
	Named    []Query  // the volumes that the file's active services mount
	External []Query  // the volumes that the file marks as external
	Services []string // the names of the file's active services
}

// SelectsService reports whether the volumes that belong to a service, and have no name of their own, are deleted.
func (d Deletion) SelectsService(name string) bool {
	return d.All || d.NoFile || slices.Contains(d.Services, name)
}

// SelectForDeletion returns for each volume why it is kept, or "" if it is to be deleted. Unless All is set, it follows
// Docker Compose (pkg/compose/down.go).
func (s *State) SelectForDeletion(d Deletion) map[*Volume]string {
	named := map[*Volume]bool{}
	for _, q := range d.Named {
		if v := s.Claim(q); v != nil {
			named[v], v.External = true, false
		}
	}
	for _, q := range d.External {
		if v := s.Claim(q); v != nil {
			v.External = true
		}
		for _, v := range s.Volumes { // without a record, two names may have one directory
			v.External = v.External || v.adopted && v.named(q.Dir)
		}
	}
	if d.All { // otherwise an external volume that no longer exists would pin its users to its node forever
		s.Volumes = slices.DeleteFunc(s.Volumes, func(v *Volume) bool {
			return v.External && v.Service == "" && len(s.Copies(v)) == 0
		})
	}
	reasons := map[*Volume]string{}
	for _, v := range s.Volumes {
		switch kind := v.Source().Kind; {
		case v.External:
			reasons[v] = "it is external"
		case heldBy(s.Siblings, v.Location):
			reasons[v] = "another project uses it"
		case d.All || named[v] || kind == Named && d.NoFile || kind == Anonymous && s.mountedBy(v, d):
			reasons[v] = ""
		case kind == Bind:
			reasons[v] = "Docker never deletes bind mounts"
		default:
			reasons[v] = "the file does not use it"
		}
	}
	return reasons
}

func (s *State) mountedBy(v *Volume, d Deletion) bool {
	for _, u := range s.Users {
		if u.Uses(v) && d.SelectsService(u.Name) {
			return true
		}
	}
	return false
}

// KeepsData reports whether deleting a service would delete a volume that has a reason to be kept, or data that could
// not be listed.
func (s *State) KeepsData(service string, reasons map[*Volume]string) bool {
	return s.first(func(v *Volume) bool { return v.Service == service && reasons[v] != "" }) != nil ||
		slices.ContainsFunc(s.DisksOf(service), func(d Disk) bool { return d.Err != nil })
}

// IsMissing reports whether a recorded volume has no data to delete, for example because it is already in the trash.
func (s *State) IsMissing(v *Volume) bool {
	if len(s.Moves) > 0 { // the data may still be at its previous location
		return false
	}
	return s.absent(v) || (v.Service == "" && len(s.Copies(v)) == 0)
}
