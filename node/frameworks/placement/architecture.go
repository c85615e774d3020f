package placement

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"muster/node/frameworks/definition"
	"muster/offers/extension/nodearch"
	"muster/offers/extension/tasklabel"
)

// Architecture returns the node's CPU architecture, such as arm64, or nodearch.Unknown.
func (n *Node) Architecture() string {
	return cmp.Or(n.attributes[nodearch.Attribute], nodearch.Default)
}

// ImagePlatforms describes where one image can run. The zero value allows every node.
type ImagePlatforms struct {
	Image     string   // as the definition names it
	Platforms []string // such as linux/arm/v7; empty if they are unknown
	RunsOn    []string // the architectures of the nodes that can run one of Platforms
	Pending   bool     // a lookup is in progress, and new instances wait for it
}

// ImageSupport describes where the images of a definition can run. Unlike a constraint, it affects only launches. The
// zero value allows every node.
type ImageSupport []ImagePlatforms

// ImageSupport returns where a definition's images can run. pins holds the digests of its tags, and may be nil.
func (p Policy) ImageSupport(a *definition.App, pins tasklabel.ImagePins) (all ImageSupport) {
	for _, name := range ImagesOf(a) {
		pin := pins.Find(name)
		pin.Name = name
		if found := p.ImagePlatforms(a, pin); found.Pending || len(found.Platforms) > 0 {
			found.Image = name
			all = append(all, found)
		}
	}
	return all
}

// Equal reports whether two results of Policy.ImageSupport are the same.
func (s ImageSupport) Equal(other ImageSupport) bool {
	return slices.EqualFunc(s, other, func(a, b ImagePlatforms) bool {
		return a.Image == b.Image && a.Pending == b.Pending && slices.Equal(a.Platforms, b.Platforms)
	})
}

// Mismatch returns why a node cannot run one of the images, or "".
func (s ImageSupport) Mismatch(n *Node) string { return s.MismatchOn(n.Architecture()) }

// MismatchOn is like Mismatch for a node's architecture. A node of unknown architecture may try every image.
func (s ImageSupport) MismatchOn(architecture string) string {
	if architecture == nodearch.Unknown {
		return ""
	}
	for _, image := range s {
		if len(image.Platforms) > 0 && !slices.Contains(image.RunsOn, architecture) {
			return fmt.Sprintf("image %s is for %s, but the node is %s",
				image.Image, strings.Join(image.Platforms, ", "), architecture)
		}
	}
	return ""
}

// RejectsAny reports whether a new instance cannot start on one of the nodes because of its images.
func (s ImageSupport) RejectsAny(nodes map[string]*Node) bool {
	if len(s) == 0 {
		return false
	}
	for _, n := range nodes {
		if s.Mismatch(n) != "" {
			return true
		}
	}
	return s.pendingImage() != ""
}

// Allows reports whether a new instance may start now on a node with the given architecture.
func (s ImageSupport) Allows(architecture string) bool {
	return s.pendingImage() == "" && s.MismatchOn(architecture) == ""
}

// pendingImage returns an image whose platforms are being looked up, or "".
func (s ImageSupport) pendingImage() string {
	for _, image := range s {
		if image.Pending {
			return image.Image
		}
	}
	return ""
}
