package placement

import (
	"fmt"
	"slices"
	"strings"

	"muster/node/frameworks/definition"
	"muster/offers/tenant"
)

// ImagesOf returns the images of a definition's containers and init steps, as it names them.
func ImagesOf(a *definition.App) []string {
	images := []string{a.Image()}
	for _, step := range a.InitSteps {
		images = append(images, step.Image)
	}
	if a.Pod != nil {
		for _, c := range a.Pod.Containers {
			if c.Image != nil {
				images = append(images, c.Image.ID)
			}
		}
	}
	return slices.DeleteFunc(images, func(image string) bool { return image == "" })
}

// ForeignImage is a tenant's pushed image in a definition that is not part of that tenant.
type ForeignImage struct {
	Name  string // as the definition has it
	Owner string
	// Excess lists what the definition uses although the owner's deployers may not. They have chosen the image's content.
	Excess []string
}

// ForeignImages returns the images that a definition, which may be nil, takes from other tenants.
func (p Policy) ForeignImages(path string, a *definition.App) (all []ForeignImage) {
	if a == nil {
		return nil
	}
	directory := p.Directory()
	for _, image := range slices.Compact(slices.Sorted(slices.Values(ImagesOf(a)))) {
		name := "/" + withoutDockerHub(image)
		owner := directory.Owner(name)
		if owner == "" || !tenant.Contains(owner, name) || tenant.Contains(owner, path) || !p.IsPushed(image) {
			continue
		}
		r := p.reviewTasks(owner, path, a)
		reviewAddresses(r, a)
		all = append(all, ForeignImage{image, owner, r.Reasons()})
	}
	return all
}

func withoutDockerHub(image string) string {
	return strings.TrimPrefix(strings.TrimPrefix(image, "index.docker.io/"), "docker.io/")
}

// CheckImageOwners returns a warning for each foreign image of a new definition, whose author may have meant the public
// image with that name. It is an error if the change gives such an image access that neither its tenant nor the previous
// definition has. Either definition may be nil.
func (p Policy) CheckImageOwners(path string, previous, next *definition.App) (warnings []string, _ error) {
	granted := map[string][]string{}
	for _, image := range p.ForeignImages(path, previous) {
		granted[image.Name] = image.Excess
	}
	for _, image := range p.ForeignImages(path, next) {
		text := fmt.Sprintf("%s is a pushed image of group %s; for the public image, write registry-1.docker.io/%s",
			image.Name, image.Owner, withoutDockerHub(image.Name))
		if slices.ContainsFunc(image.Excess, func(use string) bool { return !slices.Contains(granted[image.Name], use) }) {
			return nil, fmt.Errorf("image: %s; to give the group's image access beyond that group, push it under another name", text)
		}
		warnings = append(warnings, text)
	}
	return warnings, nil
}
