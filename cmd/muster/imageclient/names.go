package imageclient

import "strings"

// The routes for cached and pushed images.
const (
	ImagesPath = "/muster/v1/images"
	PushedPath = ImagesPath + "/pushed"
)

// ShortName omits the default registry, as Docker does.
func ShortName(name string) string {
	if rest, ok := strings.CutPrefix(name, "index.docker.io/"); ok {
		return strings.TrimPrefix(rest, "library/")
	}
	return name
}

// ShortID returns the first 12 hex digits of an image's digest, as Docker shows it.
func ShortID(id string) string {
	_, hex, _ := strings.Cut(id, ":")
	return hex[:min(12, len(hex))]
}
