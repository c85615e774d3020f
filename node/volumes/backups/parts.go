package backups

import (
	"fmt"
	"path"
	"slices"
	"strings"
)

// Part identifies the volumes of one instance, or one group volume. An archive has a part for each of those that have
// a common writer.
type Part struct {
	Service string `json:"service,omitempty"` // the ID of a service, or of a group volume as in /shop/@uploads
	Index   int    `json:"index,omitempty"`
}

func (p Part) isGroupVolume() bool { return strings.HasPrefix(path.Base(p.Service), "@") }

// HasNameOf reports whether two parts have the same name, in any group.
func (p Part) HasNameOf(other Part) bool { return path.Base(p.Service) == path.Base(other.Service) }

// PartFor returns the part of an archive from which a target is restored. That is the one with its name, or else one of
// its kind. Among several, only the first part is chosen, because a user has named it.
func PartFor(parts []Part, target Part) (Part, error) {
	for _, matches := range []func(Part) bool{
		func(p Part) bool { return p.HasNameOf(target) && p.Index == target.Index },
		target.HasNameOf,
		func(p Part) bool { return p.isGroupVolume() == target.isGroupVolume() },
	} {
		first := slices.IndexFunc(parts, matches)
		if first < 0 {
			continue
		}
		others := parts[first+1:]
		if second := slices.IndexFunc(others, matches); first > 0 && second >= 0 {
			return Part{}, fmt.Errorf("the backup has several volumes that could replace %s, such as %.100q and %.100q: "+
				"restore it under its original names, in any group", target.Service, parts[first].Service, others[second].Service)
		}
		return parts[first], nil
	}
	return parts[0], nil
}

// MatchParts returns the targets that are restored from an archive, and the parts that none of them gets. A user has named
// the first target. The others need a part with their name, unless all volumes were renamed.
func MatchParts(parts, targets []Part) (matched, unused []Part, _ error) {
	renamed := !slices.ContainsFunc(targets, func(t Part) bool { return slices.ContainsFunc(parts, t.HasNameOf) })
	restoredTo := map[Part]Part{}
	for n, target := range targets {
		part, err := PartFor(parts, target)
		if err != nil && n == 0 {
			return nil, nil, err
		}
		fits := part.HasNameOf(target) || (renamed && part.isGroupVolume() == target.isGroupVolume())
		if err != nil || (n > 0 && !fits) {
			continue
		}
		if other, taken := restoredTo[part]; taken {
			return nil, nil, fmt.Errorf("the backup has no separate data for %s (index %d) and %s (index %d)",
				other.Service, other.Index, target.Service, target.Index)
		}
		restoredTo[part] = target
		matched = append(matched, target)
	}

	for _, p := range parts {
		if _, taken := restoredTo[p]; !taken {
			unused = append(unused, p)
		}
	}
	return matched, unused, nil
}
