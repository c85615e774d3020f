package secret

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"

	"muster/isolate"
	"muster/offers/mesos"
)

// maxVariable is the maximum size of NAME=value, in bytes. Linux: include/uapi/linux/binfmts.h, MAX_ARG_STRLEN.
const maxVariable = 128<<10 - 1

// Step resolves a container's references to secrets. It must be the first step. It sets the variables, and provides
// the later steps with the files and credentials that come from the cluster.
type Step struct {
	Dir   Dir
	Cache *Cache // nil if there are no cluster secrets
}

var _ isolate.Step = Step{}

// Name returns the step's name for use in error messages.
func (Step) Name() string { return "secrets" }

// resolver resolves the references of one container.
type resolver struct {
	Step
	manifest
	holder   isolate.ID // the container whose copies are used
	versions map[string][]isolate.File
}

// Prepare resolves the references in spec. spec.Env must not already contain the variables that reference secrets.
func (s Step) Prepare(ctx context.Context, spec *isolate.Spec) error {
	r := &resolver{Step: s, holder: spec.ID, versions: map[string][]isolate.File{}}
	err := r.load(ctx, spec)
	if err == nil {
		err = r.setVariables(spec)
	}
	if err == nil && len(r.Grants) > 0 {
		err = errors.Join(r.setFiles(spec), r.setCredentials(spec))
	}
	if err == nil && len(r.Grants) > 0 && !spec.Debug {
		err = s.Cache.writeManifest(spec.ID, r.manifest)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", isolate.ErrStart, err)
	}
	return nil
}

// load finds the container's grants and stores their versions, including those that only its checks use. A nested
// container without grants of its own has those of its parent.
func (r *resolver) load(ctx context.Context, spec *isolate.Spec) (err error) {
	switch {
	case r.Cache == nil:
		return nil
	case spec.Debug:
		r.holder = spec.Parent
		r.manifest, err = r.Cache.readManifest(spec.Parent)
		return err
	case len(spec.SecretGrants) > 0:
		err = json.Unmarshal(spec.SecretGrants, &r.Grants)
	case spec.Parent != "" && len(References(spec.Container, spec.Command)) > 0:
		r.manifest, err = r.Cache.readManifest(spec.Parent)
	}
	if err != nil {
		return fmt.Errorf("read the task's grants: %w", err)
	}
	r.Variables = map[string]string{}
	for _, g := range r.Grants {
		if g.ID == "" {
			continue
		}
		if r.versions[g.ID], err = r.Cache.acquire(ctx, spec.ID, g); err != nil {
			return fmt.Errorf("fetch %s: %w", g.Name, err)
		}
	}
	return nil
}

// grant returns the grant for a reference to the cluster. The grant's ID is "" if s is a value or is in secret_dir.
func (r *resolver) grant(s *mesos.Secret) (Grant, error) {
	g, _ := findGrant(r.Grants, s)
	if g.Denied == "" {
		return g, nil
	}
	if _, err := r.Dir.Value(s); err != nil || !g.SecretDir {
		return g, errors.New(g.Denied)
	}
	return g, nil
}

func (r *resolver) files(id string) ([]isolate.File, error) {
	if files := r.versions[id]; files != nil {
		return files, nil
	}
	return r.Cache.read(r.holder, id)
}

// value returns the content of a version that consists of one file.
func (r *resolver) value(id string) ([]byte, error) {
	files, err := r.files(id)
	if err != nil {
		return nil, err
	}
	if (&isolate.Files{List: files}).IsDir() {
		return nil, errors.New("the config is a directory, which can only be mounted")
	}
	return files[0].Data, nil
}

func (r *resolver) setVariables(spec *isolate.Spec) error {
	for _, v := range spec.Command.GetEnvironment().GetVariables() {
		if !IsReference(v) {
			continue
		}
		g, err := r.grant(v.GetSecret())
		if err == nil {
			err = r.setVariable(spec, v.GetName(), g.ID, v.GetSecret())
		}
		if err != nil {
			return fmt.Errorf("environment variable %s: %w", v.GetName(), err)
		}
	}
	if !spec.Debug {
		return nil
	}
	// A debug container inherits its parent's environment from the driver, which does not store the private variables.
	for _, name := range slices.Sorted(maps.Keys(r.Variables)) {
		if slices.ContainsFunc(spec.Env, func(v string) bool { return strings.HasPrefix(v, name+"=") }) {
			continue
		}
		if err := r.setVariable(spec, name, r.Variables[name], nil); err != nil {
			return fmt.Errorf("environment variable %s: %w", name, err)
		}
	}
	return nil
}

// setVariable sets a variable to the version with the given ID. If the ID is "", it resolves s in secret_dir instead.
func (r *resolver) setVariable(spec *isolate.Spec, name, id string, s *mesos.Secret) (err error) {
	var value []byte
	if id == "" {
		value, err = r.Dir.Value(s)
	} else {
		value, err = r.value(id)
	}
	assignment := name + "=" + trimNewline(value)
	switch {
	case err != nil:
		return err
	case bytes.IndexByte(value, 0) >= 0:
		return errors.New("the secret contains a null byte")
	case id != "" && !utf8.Valid(value):
		return errors.New("the value is not UTF-8 text: mount it as a file instead")
	case len(assignment) > maxVariable:
		return errors.New("the value is too large for a variable (128 KiB): mount it as a file instead")
	}
	if spec.Env = append(slices.Clip(spec.Env), assignment); id != "" {
		spec.PrivateEnv, r.Variables[name] = append(slices.Clip(spec.PrivateEnv), name), id
	}
	return nil
}

// setFiles provides the contents of the volumes that reference the cluster.
func (r *resolver) setFiles(spec *isolate.Spec) error {
	spec.SecretFiles = map[string]*isolate.Files{}
	for _, v := range spec.Container.GetVolumes() {
		g, err := r.grant(v.GetSource().GetSecret())
		if err == nil && g.ID != "" {
			var files []isolate.File
			files, err = r.files(g.ID)
			spec.SecretFiles[v.GetContainerPath()] = volumeFiles(g, files, v.GetMode() == mesos.Volume_RW)
		}
		if err != nil {
			return fmt.Errorf("volume at %q: %w", v.GetContainerPath(), err)
		}
	}
	return nil
}

// volumeFiles applies the owner and the modes. Files are readable by all users by default, because many images start as
// root and then switch to another user.
func volumeFiles(g Grant, stored []isolate.File, writable bool) *isolate.Files {
	list := slices.Clone(stored)
	for i := range list {
		switch f := &list[i]; {
		case !f.Dir && g.Mode != nil:
			f.Mode = uint32(*g.Mode)
		case f.Mode != 0:
		case f.Dir:
			f.Mode = 0o755
		case writable:
			f.Mode = 0o644
		default:
			f.Mode = 0o444
		}
	}
	return &isolate.Files{List: list, UID: g.UID, GID: g.GID, Executable: g.Config}
}

// setCredentials replaces the references to the cluster that later steps use by their values.
func (r *resolver) setCredentials(spec *isolate.Spec) error {
	if len(credentials(spec.Container)) == 0 {
		return nil
	}
	spec.Container = proto.CloneOf(spec.Container)
	for _, s := range credentials(spec.Container) {
		g, err := r.grant(s)
		if err == nil && g.ID != "" {
			s.Type, s.Reference, s.Value = mesos.Secret_VALUE.Enum(), nil, &mesos.Secret_Value{}
			s.Value.Data, err = r.value(g.ID)
		}
		if err != nil {
			return fmt.Errorf("credentials: %w", err)
		}
	}
	return nil
}

// trimNewline removes the trailing newline that editors and echo add, which would otherwise become part of a password.
func trimNewline(value []byte) string {
	text, ended := strings.CutSuffix(string(value), "\n")
	if ended {
		text = strings.TrimSuffix(text, "\r")
	}
	return text
}

// Cleanup removes the node's copies of a container's cluster secrets.
func (s Step) Cleanup(_ context.Context, id isolate.ID) error {
	if s.Cache == nil {
		return nil
	}
	return s.Cache.remove(id)
}

// List returns the containers for which cluster secrets are stored.
func (s Step) List() ([]isolate.ID, error) {
	if s.Cache == nil {
		return nil, nil
	}
	return s.Cache.list()
}

// IsReference reports whether a variable's value is a reference to a secret.
func IsReference(v *mesos.Environment_Variable) bool {
	return v.GetType() == mesos.Environment_Variable_SECRET && v.GetSecret().GetType() == mesos.Secret_REFERENCE
}
