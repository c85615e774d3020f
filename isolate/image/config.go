package image

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"muster/isolate/image/registryconfig"
	"muster/isolate/secret"
	"muster/offers/extension/privilege"
	"muster/offers/mesos"
)

// Config configures a Store. Dir is required.
type Config struct {
	Dir string // directory owned by the store
	// Registry, or directory of archives and OCI layouts, for image names without a registry [index.docker.io].
	Registry     string
	Insecure     []string      // registries (host[:port]) that may use plain HTTP or an unverified certificate; loopback may always use HTTP
	Auth         string        // Docker config, as a path or inline JSON, for tasks without their own credentials
	StallTimeout time.Duration // how long a registry may send nothing in the middle of a response [1m]
	GC           GC            // policy for removing unused images

	Privileged bool       // allow DockerInfo.privileged
	Secrets    secret.Dir // secrets that tasks can reference as registry credentials [none]

	PrivilegedRoles privilege.Roles // roles that may use DockerInfo.privileged even without Privileged [none]
}

// GC is the policy for removing images that no container uses. The zero value selects the defaults.
type GC struct {
	Headroom float64       // fraction of the disk to keep free [0.1]
	Interval time.Duration // interval between checks of the free space [1h]
	MaxAge   time.Duration // remove images unused for this long, even if there is free space [never]
	Excluded []string      // names of images that are never removed
}

// ErrConfig is wrapped by errors about a setting.
var ErrConfig = errors.New("images")

// ParseGC parses Mesos's ImageGcConfig, extended with image_max_age, from inline JSON or a file path. "" selects the
// defaults.
// Mesos: src/messages/flags.proto, ImageGcConfig.
func ParseGC(text string) (GC, error) {
	if text == "" {
		return GC{}, nil
	}
	body, err := textOrFile(text)
	if err != nil {
		return GC{}, fmt.Errorf("%w: image_gc_config: %w", ErrConfig, err)
	}
	type duration struct {
		Nanoseconds int64 `json:"nanoseconds"`
	}
	var v struct {
		Headroom *float64 `json:"image_disk_headroom"`
		Interval duration `json:"image_disk_watch_interval"`
		Age      duration `json:"image_max_age"`
		Excluded []struct {
			Type   string                `json:"type"`
			Docker struct{ Name string } `json:"docker"`
		} `json:"excluded_images"`
	}
	d := json.NewDecoder(strings.NewReader(string(body)))
	d.DisallowUnknownFields()
	if err := d.Decode(&v); err != nil {
		return GC{}, fmt.Errorf("%w: image_gc_config: %w", ErrConfig, err)
	}
	gc := GC{Interval: time.Duration(v.Interval.Nanoseconds), MaxAge: time.Duration(v.Age.Nanoseconds)}
	if v.Headroom != nil {
		gc.Headroom = *v.Headroom
	}
	for _, e := range v.Excluded {
		gc.Excluded = append(gc.Excluded, e.Docker.Name)
	}
	_, err = gc.withDefaults()
	return gc, err
}

func (g GC) withDefaults() (GC, error) {
	g.Headroom = cmp.Or(g.Headroom, 0.1)
	g.Interval = cmp.Or(g.Interval, time.Hour)
	switch {
	case !(g.Headroom >= 0 && g.Headroom < 1):
		return g, fmt.Errorf("%w: image_gc_config: image_disk_headroom %v is not between 0 and 1", ErrConfig, g.Headroom)
	case g.Interval < 0 || g.MaxAge < 0:
		return g, fmt.Errorf("%w: image_gc_config: durations must not be negative", ErrConfig)
	}
	if slices.Contains(g.Excluded, "") {
		return g, fmt.Errorf("%w: image_gc_config: excluded_images: every image needs docker.name", ErrConfig)
	}
	return g, nil
}

// textOrFile returns text if it is inline JSON, and otherwise the content of the file that it names.
func textOrFile(text string) ([]byte, error) {
	if strings.HasPrefix(strings.TrimSpace(text), "{") {
		return []byte(text), nil
	}
	body, err := os.ReadFile(strings.TrimPrefix(text, "file://"))
	return mesos.Text(body), err
}

// origin is where an image is pulled from if its name does not include a registry.
type origin struct {
	registry string // host[:port]; "" means Docker Hub
	prefix   string // path under which registry stores the repositories; may be empty
	dir      string // if set, a directory of archives and OCI layouts to use instead
	insecure bool
}

// parseOrigin parses the docker_registry setting.
func parseOrigin(text string) (origin, error) {
	if text == "" {
		return origin{}, nil
	}
	if dir := strings.TrimPrefix(text, "file://"); filepath.IsAbs(dir) {
		if info, err := os.Stat(dir); err != nil {
			return origin{}, fmt.Errorf("%w: docker_registry: %w", ErrConfig, err)
		} else if !info.IsDir() {
			return origin{}, fmt.Errorf("%w: docker_registry: %s is not a directory", ErrConfig, dir)
		}
		return origin{dir: dir}, nil
	}
	mirror, err := registryconfig.ParseMirror(text)
	if err != nil {
		return origin{}, fmt.Errorf("%w: docker_registry: %w, or an absolute path", ErrConfig, err)
	}
	if registryconfig.IsDockerHub(mirror.Host) {
		return origin{}, nil
	}
	return origin{registry: mirror.Host, prefix: mirror.Prefix, insecure: mirror.Insecure}, nil
}
