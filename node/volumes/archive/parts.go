package archive

import (
	"slices"

	"muster/node/volumes/backups"
)

// Part identifies the volumes of one instance, or one group volume.
type Part = backups.Part

func (m Manifest) partOf(v Volume) Part {
	if v.Service == "" {
		return Part{Service: m.Service, Index: m.Index}
	}
	return v.Part
}

// Parts returns the parts of an archive, beginning with the one for which the backup was requested.
func (m Manifest) Parts() []Part {
	parts := []Part{{Service: m.Service, Index: m.Index}}
	seen := map[Part]bool{parts[0]: true}
	for _, v := range m.Volumes {
		if p := m.partOf(v); !seen[p] {
			seen[p] = true
			parts = append(parts, p)
		}
	}
	return parts
}

// Select returns the manifest with only the volumes of backups.PartFor.
func (m Manifest) Select(target Part) (Manifest, error) {
	part, err := backups.PartFor(m.Parts(), target)
	if err != nil {
		return m, err
	}
	m.Volumes = slices.DeleteFunc(slices.Clone(m.Volumes), func(v Volume) bool { return m.partOf(v) != part })
	return m, nil
}
