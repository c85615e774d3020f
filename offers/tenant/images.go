package tenant

import (
	"slices"
	"strings"
)

// ImageStore is the store in the replicated state that has one entry per pushed image. The keys are full names with
// tags, such as index.docker.io/shop/web:1.
const ImageStore = "images"

const dockerHub = "index.docker.io/"

// PushedImages is a sorted list of the keys of ImageStore.
type PushedImages []string

// With returns a copy of p that is updated from entries of ImageStore. A nil value deletes an image.
func (p PushedImages) With(entries map[string][]byte) PushedImages {
	out := slices.DeleteFunc(slices.Clone(p), func(name string) bool {
		_, changed := entries[name]
		return changed
	})
	for name, value := range entries {
		if value != nil {
			out = append(out, name)
		}
	}
	slices.Sort(out)
	return out
}

// hasRepository reports whether any tag of a result of repositoryOf was pushed.
func (p PushedImages) hasRepository(name string) bool {
	return slices.ContainsFunc([]string{name + ":", dockerHub + name + ":"}, func(prefix string) bool {
		i, _ := slices.BinarySearch(p, prefix)
		return i < len(p) && strings.HasPrefix(p[i], prefix)
	})
}

// repositoryOf returns an image's name without its tag, its digest and a prefix for Docker Hub.
func repositoryOf(image string) string {
	name, _, _ := strings.Cut(image, "@")
	if colon := strings.LastIndex(name, ":"); colon > strings.LastIndex(name, "/") {
		name = name[:colon]
	}
	if rest, found := strings.CutPrefix(name, dockerHub); found {
		return rest
	}
	return strings.TrimPrefix(name, "docker.io/")
}

// MayUsePushed reports whether a group may run and read a pushed image. That is true for its own names, for top-level
// names, and for those directly below a parent group, such as shop/base for the group /shop/eu.
func MayUsePushed(group, image string) bool {
	name := "/" + repositoryOf(image)
	prefix := name[:strings.LastIndex(name, "/")]
	return Contains(group, name) || Contains(prefix, group) || prefix == "/library"
}

// CheckPushedImage denies an image that was pushed under a name that the group may not use. It also denies the other
// tags of that repository, because a task would get them once they are pushed.
//
// CheckTask does not include this check: such an image gives a running task no access to its node or to other groups,
// so a stored definition that has one keeps its secrets, volumes and sessions.
func (r *Review) CheckPushedImage(image string) {
	if MayUsePushed(r.Group, image) || !r.AllowsImage(image) { // CheckTask denies the last
		return
	}
	r.DenyIf(r.Pushed.hasRepository(repositoryOf(image)),
		"image: %.80q, which was pushed under another prefix (ask an admin to push it under %s/ or without a prefix)",
		image, r.Group[1:])
}
