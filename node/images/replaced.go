package images

import (
	"fmt"
	"slices"

	"muster/isolate/image/format"
	"muster/offers/registry"
)

// keepPinned returns the changes to the earlier images of a name when next is pushed. The images with pinned digests
// are kept under their format.ReplacedName, and the others are deleted.
func keepPinned(all []Image, next Image, pinned []string) (changes []Image, err error) {
	for _, old := range all {
		keep := old.Digest() != next.Digest() && slices.Contains(pinned, old.Digest())
		switch {
		case old.Name == next.Name && keep:
			if old.Name = format.ReplacedName(old.Name, old.Digest()); old.check() != nil {
				return nil, fmt.Errorf("%w: a service uses image %s, whose tag is too long to keep it under another "+
					"name: push another tag", registry.ErrInvalid, next.Name)
			}
			changes = append(changes, old)
		case old.Name == format.ReplacedName(next.Name, old.Digest()) && !keep:
			changes = append(changes, Image{Name: old.Name})
		}
	}
	return changes, nil
}
