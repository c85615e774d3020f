package format

import v1 "github.com/google/go-containerregistry/pkg/v1"

// Inspection holds the properties of an image that a client needs before it deploys the image.
type Inspection struct {
	Volumes  []string  `json:"volumes"`            // the VOLUME paths
	Defaults *Defaults `json:"defaults,omitempty"` // nil if unknown

	Digest       string `json:"digest,omitempty"` // of the index if there is one, and otherwise of the manifest
	Pushed       bool   `json:"pushed,omitempty"`
	ResolveError string `json:"resolveError,omitempty"` // why a cached copy was inspected instead of the current image
}

// Defaults holds an image's USER, HEALTHCHECK, EXPOSE and CMD.
type Defaults struct {
	User        string           `json:"user,omitempty"`
	HealthCheck *v1.HealthConfig `json:"healthcheck,omitempty"`
	Ports       []string         `json:"ports,omitzero"` // such as 5432/tcp; nil if unknown
	Command     []string         `json:"command,omitempty"`
}
