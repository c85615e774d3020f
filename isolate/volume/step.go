package volume

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"muster/isolate"
	"muster/isolate/secret"
	"muster/offers/mesos"
)

// Config configures a Step.
type Config struct {
	HostPaths     string     // host paths that tasks may mount, such as "/srv,/etc/ssl:ro" [none]
	Secrets       secret.Dir // secrets that tasks can reference [none]
	LocalDir      string     // directory for named volumes of Docker's local driver, otherwise hidden from tasks [none]
	GroupDir      string     // directory for the volumes that the services and jobs of a group share [none]
	CreatableDirs string     // directories below which missing host paths are created, such as "/srv/a:/srv/b" [none]
	Default       string     // ContainerInfo JSON for tasks that have none; its host paths are implicitly allowed [none]
	MountRecords  string     // directory that records the mount points of host paths [they are not checked]
}

// Step is the isolate.Step that prepares volumes.
type Step struct {
	secrets          secret.Dir
	local            string
	groups           string
	host             []allowedPath
	create           []string
	mountRecords     string
	fstab            string
	defaultContainer *mesos.ContainerInfo // used for containers without a ContainerInfo; may be nil
}

var _ isolate.Step = (*Step)(nil)

// New validates cfg and returns a Step.
func New(cfg Config) (*Step, error) {
	host, err := parseAllowed(cfg.HostPaths)
	if err != nil {
		return nil, fmt.Errorf("host_path_volumes: %w", err)
	}
	s := &Step{secrets: cfg.Secrets, local: cfg.LocalDir, groups: cfg.GroupDir, host: host}
	s.mountRecords, s.fstab = cfg.MountRecords, "/etc/fstab"
	for dir := range strings.SplitSeq(cfg.CreatableDirs, ":") {
		if dir == "" {
			continue
		}
		if !path.IsAbs(dir) {
			return nil, fmt.Errorf("host_path_volume_force_creation: %q is not an absolute path", dir)
		}
		s.create = append(s.create, path.Clean(dir))
	}
	if s.defaultContainer, err = parseDefault(cfg.Default); err != nil {
		return nil, fmt.Errorf("default_container_info: %w", err)
	}
	for _, v := range s.defaultContainer.GetVolumes() {
		if p := cmp.Or(v.GetHostPath(), v.GetSource().GetHostPath().GetPath()); path.IsAbs(p) {
			s.host = append(s.host, allowedPath{path.Clean(p), v.GetMode() == mesos.Volume_RO})
		}
	}
	return s, nil
}

// parseDefault parses the node's default ContainerInfo. It may contain only volumes and rlimits, because this step runs
// too late to apply any other setting. Mesos: src/slave/flags.cpp, default_container_info.
func parseDefault(text string) (*mesos.ContainerInfo, error) {
	if text == "" {
		return nil, nil
	}
	c := &mesos.ContainerInfo{}
	if err := mesos.UnmarshalSetting(text, c); err != nil {
		return nil, err
	}
	rest := proto.CloneOf(c)
	rest.Type, rest.Volumes, rest.RlimitInfo = nil, nil, nil
	if rest.Mesos.GetImage() == nil {
		rest.Mesos = nil
	}
	if proto.Size(rest) > 0 || c.GetType() != mesos.ContainerInfo_MESOS {
		return nil, errors.New("only volumes and rlimit_info of type MESOS can be set as defaults for all containers")
	}
	for _, v := range c.GetVolumes() {
		if v.GetImage() != nil {
			return nil, fmt.Errorf("volume at %q: an image volume cannot be a default for all containers", v.GetContainerPath())
		}
	}
	return c, nil
}

// Name returns the step's name for use in error messages.
func (s *Step) Name() string { return "volume" }

// Prepare resolves the volumes in spec.Container and moves them to spec.Volumes. It leaves image volumes to the image
// step.
func (s *Step) Prepare(_ context.Context, spec *isolate.Spec) error {
	if spec.Container == nil && !spec.Debug && !spec.Pause {
		spec.Container = s.defaultContainer
	}
	asked, left, err := s.resolveVolumes(spec)
	if err != nil {
		return fmt.Errorf("%w: %w", isolate.ErrStart, err)
	}
	made := spec.Volumes[:len(spec.Volumes):len(spec.Volumes)] // do not modify the caller's slice
	for _, v := range asked {
		if err := checkTargetUnused(v.Target, made); err != nil {
			return fmt.Errorf("%w: volume at %q: %w", isolate.ErrStart, v.Target, err)
		}
		made = append(made, v)
	}
	if len(asked) > 0 {
		spec.Container = proto.Clone(spec.Container).(*mesos.ContainerInfo)
		spec.Container.Volumes, spec.Volumes = left, made
	}
	return nil
}

// resolveVolumes returns the resolved volumes of spec's container, and the image volumes that are left for another
// step.
func (s *Step) resolveVolumes(spec *isolate.Spec) (list []isolate.Volume, left []*mesos.Volume, err error) {
	for _, v := range spec.Container.GetVolumes() {
		if v.GetImage() != nil {
			left = append(left, v)
			continue
		}
		one, err := s.resolveVolume(spec, v)
		if err != nil {
			return nil, nil, fmt.Errorf("volume at %q: %w", v.GetContainerPath(), err)
		}
		list = append(list, one)
	}
	memory, err := dockerTmpfs(spec.Container.GetDocker(), spec.DockerRestrictions)
	if err != nil {
		return nil, nil, err
	}
	timezone, err := timezoneVolumes(spec.Container.GetDocker())
	return slices.Concat(list, memory, timezone), left, err
}

// resolveVolume resolves one volume of a container.
func (s *Step) resolveVolume(spec *isolate.Spec, v *mesos.Volume) (isolate.Volume, error) {
	to, err := CleanTarget(v.GetContainerPath())
	if err != nil {
		return isolate.Volume{}, err
	}
	if spec.Debug {
		return isolate.Volume{}, errors.New("a debug container shares its parent's volumes and cannot have its own")
	}
	one, err := s.resolveSource(spec, v)
	one.Target = to
	one.ReadOnly = one.ReadOnly || v.GetMode() == mesos.Volume_RO
	return one, err
}

// resolveSource determines the source of a volume on the host.
func (s *Step) resolveSource(spec *isolate.Spec, v *mesos.Volume) (isolate.Volume, error) {
	src := v.GetSource()
	switch {
	case v.HostPath != nil && src != nil:
		return isolate.Volume{}, errors.New("only one of 'host_path', 'image' and 'source' should be set")
	case v.HostPath != nil && path.IsAbs(v.GetHostPath()):
		return s.hostPath(v.GetHostPath(), v.GetMode())
	case v.HostPath != nil: // legacy form of a SANDBOX_PATH volume
		return sandboxPath(spec, v, mesos.Volume_Source_SandboxPath_SELF, v.GetHostPath())
	}
	switch kind := src.GetType(); kind {
	case mesos.Volume_Source_HOST_PATH:
		if src.GetHostPath().GetMountPropagation().GetMode() == mesos.MountPropagation_BIDIRECTIONAL {
			return isolate.Volume{}, errors.New("mount_propagation BIDIRECTIONAL is not supported: a container's mounts never propagate to the host")
		}
		return s.hostPath(src.GetHostPath().GetPath(), v.GetMode())
	case mesos.Volume_Source_SANDBOX_PATH:
		return sandboxPath(spec, v, src.GetSandboxPath().GetType(), src.GetSandboxPath().GetPath())
	case mesos.Volume_Source_SECRET:
		return s.secretVolume(spec, v)
	case mesos.Volume_Source_DOCKER_VOLUME:
		if managedDriver(src.GetDockerVolume()) {
			return s.managedVolume(spec, src.GetDockerVolume())
		}
		return s.dockerVolume(src.GetDockerVolume(), v.GetMode())
	default:
		return isolate.Volume{}, fmt.Errorf("source.type %v is not supported", kind)
	}
}

// CleanTarget validates and normalizes a volume's container path. A relative result is inside the sandbox.
func CleanTarget(to string) (string, error) {
	clean := path.Clean(to)
	if below, ok := strings.CutPrefix(clean, isolate.SandboxPath+"/"); ok {
		clean = below // use a relative path, so that the volume appears at both paths of the sandbox
	}
	switch {
	case to == "":
		return "", errors.New("container_path is empty")
	case strings.ContainsRune(to, 0):
		return "", errors.New("container_path contains a null byte")
	case clean == "." || clean == "/" || clean == isolate.SandboxPath || !path.IsAbs(clean) && !filepath.IsLocal(clean):
		return "", errors.New("container_path is not a path below the sandbox or the root")
	}
	for _, own := range []string{"/proc", "/sys", "/dev"} {
		if isWithin(clean, own) && clean != "/dev/shm" {
			return "", fmt.Errorf("container_path is inside %s, which is reserved for the container", own)
		}
	}
	return clean, nil
}

// checkTargetUnused returns an error if another volume has the same target.
func checkTargetUnused(to string, others []isolate.Volume) error {
	for _, o := range others {
		if to == o.Target {
			return errors.New("another volume is mounted at the same path")
		}
	}
	return nil
}

// isWithin reports whether a path equals dir or lies below dir.
func isWithin(p, dir string) bool {
	return p == dir || strings.HasPrefix(p, strings.TrimSuffix(dir, "/")+"/")
}

// secretVolume returns the in-memory volume for a secret. A value or a file from secret_dir is accessible only to the
// container's user.
func (s *Step) secretVolume(spec *isolate.Spec, v *mesos.Volume) (isolate.Volume, error) {
	if files := spec.SecretFiles[v.GetContainerPath()]; files != nil {
		return isolate.Volume{Files: files}, nil
	}
	data, err := s.secrets.Value(v.GetSource().GetSecret())
	file := isolate.File{Mode: 0o600, Data: data}
	if v.GetMode() == mesos.Volume_RO {
		file.Mode = 0o400
	}
	return isolate.Volume{Files: &isolate.Files{List: []isolate.File{file}}}, err
}

// Cleanup does nothing, because the step creates nothing that belongs to one container.
func (*Step) Cleanup(context.Context, isolate.ID) error { return nil }

// List returns no container. See Cleanup.
func (*Step) List() ([]isolate.ID, error) { return nil, nil }
