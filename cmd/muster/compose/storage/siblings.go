package storage

import "slices"

// Projects such as my_app and my-app have the same group. These siblings share one record, so that a new volume of one
// never gets a directory of the other. Each entry of the record belongs to one project.

// setAsideSiblings moves the entries of other projects from Volumes to Foreign.
func (s *State) setAsideSiblings() {
	s.Volumes = slices.DeleteFunc(s.Volumes, func(v *Volume) bool {
		foreign := v.Project != s.Project
		if foreign {
			s.Foreign = append(s.Foreign, v)
		}
		return foreign
	})
}

// heldBy reports whether one of the users mounts a volume, or has it in its persistent volume.
func heldBy(users map[string]User, l Location) bool {
	for id, u := range users {
		if id == l.Service || u.Uses(&Volume{Location: l}) {
			return true
		}
	}
	return false
}

// ofSibling reports whether another project has a volume at a location. This project's deployed definitions may mount
// that directory too.
func (s *State) ofSibling(l Location) bool {
	return l.Service == "" &&
		(heldBy(s.Siblings, l) || slices.ContainsFunc(s.Foreign, func(v *Volume) bool { return v.Location == l }))
}
