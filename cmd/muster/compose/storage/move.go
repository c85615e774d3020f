package storage

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
)

// MakeShared gives a volume the scope shared. If it is in a persistent volume, MakeShared plans a move to a group
// volume.
func (s *State) MakeShared(v *Volume) error {
	from, err := s.onlyCopy(v)
	if err != nil {
		return err
	}
	if v.Service != "" {
		to := s.free(Location{Path: path.Join(GroupDir, v.Dir())})
		s.planMove(v, from, to)
		v.Location, v.Node = to, from.Node
	}
	v.Scope = Shared
	s.locate(v, from.Node)
	return nil
}

// MakePerNode plans to move each copy of a volume from its persistent volume to a group volume on the same node.
func (s *State) MakePerNode(v *Volume) error {
	copies, seen := s.Copies(v), map[string]bool{}
	for _, d := range copies {
		if d.Err != nil {
			return fmt.Errorf("%s: %w", d.Node, d.Err)
		}
		if seen[d.Node] {
			return fmt.Errorf("it has separate copies on %s, so first delete the spare one in `muster volume show %s`",
				d.Node, v.Service)
		}
		seen[d.Node] = true
	}
	if len(copies) < len(s.DisksOf(v.Service)) && !s.Users[v.Service].Stopped && s.Users[v.Service].Uses(v) {
		return fmt.Errorf("an instance of %s has not created it yet, so run `muster compose down` first", v.Service)
	}
	to := s.free(Location{Path: path.Join(GroupDir, v.Dir())})
	for _, from := range copies {
		s.planMove(v, from, to)
	}
	s.Vacated = slices.Compact(s.Vacated)
	v.Location, v.Scope, v.Node = to, PerNode, ""
	return nil
}

// MoveIntoShared plans to move a volume into a new shared volume, and removes it from the record.
func (s *State) MoveIntoShared(inner, outer *Volume, subpath string) error {
	if inner.AwaitsImport() {
		return errors.New("its import has not finished")
	}
	from, err := s.onlyCopy(inner)
	if err != nil {
		return err
	}
	if outer.Node = cmp.Or(outer.Node, from.Node); from.Node != "" && from.Node != outer.Node {
		return fmt.Errorf("it is on %s, but other parts of the %s are on %s", from.Node, outer.Source(), outer.Node)
	}
	s.planMove(inner, from, outer.Join(subpath))
	s.Remove(inner)
	return nil
}

func (s *State) planMove(v *Volume, from Disk, to Location) {
	if from.Node != "" {
		s.Moves = append(s.Moves, Move{Source: v.Source(), From: v.Location, To: to, Node: from.Node, Disk: from.ID})
		s.Vacated = append(s.Vacated, v.Location)
	}
}

// onlyCopy returns the one disk that has a volume's data, or on which a task may be about to create it. It returns the
// zero Disk if there is none.
func (s *State) onlyCopy(v *Volume) (Disk, error) {
	copies := s.Copies(v)
	if v.Scope == "" { // it was found on a node, and nothing suggests that unavailable nodes have it too
		copies = slices.DeleteFunc(copies, func(d Disk) bool { return d.Err != nil })
	}
	var nodes []string
	for _, d := range copies {
		if d.Err != nil {
			return d, fmt.Errorf("%s: %w", d.Node, d.Err)
		}
		nodes = append(nodes, d.Node)
	}
	switch disks := s.DisksOf(v.Service); {
	case len(copies) > 1:
		return Disk{}, fmt.Errorf("it has %d separate copies, on %s", len(copies), strings.Join(nodes, ", "))
	case len(copies) == 1:
		return copies[0], nil
	case v.Service == "":
		return Disk{Node: v.Node}, nil
	case len(disks) > 0:
		return disks[0], nil
	case !s.Users[v.Service].Stopped:
		return Disk{}, fmt.Errorf("%s is waiting for its volume, so run `muster compose down` first", v.Service)
	}
	return Disk{}, nil
}

// MustStopForMove reports whether a service or job has to stop for the planned moves.
func (s *State) MustStopForMove(id string) bool {
	return slices.ContainsFunc(s.Moves, func(m Move) bool {
		return m.From.Service == id || s.Users[id].Uses(&Volume{Location: m.From})
	})
}
