package image

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/proto"

	"muster/isolate"
	"muster/isolate/diskquota"
	"muster/isolate/egress"
	"muster/isolate/fsuser"
	"muster/isolate/lib/beneath"
	"muster/offers/mesos"
)

// Step is the isolate.Step that provides containers with their images.
type Step struct{ store *Store }

var _ isolate.Step = (*Step)(nil)

// Step returns the container preparation step that takes images from this store.
func (s *Store) Step() *Step { return &Step{s} }

// Name returns the step's name for use in error messages.
func (p *Step) Name() string { return "image" }

// List returns the containers that use images.
func (p *Step) List() ([]isolate.ID, error) { return p.store.containers() }

// Cleanup releases a container's images.
func (p *Step) Cleanup(_ context.Context, id isolate.ID) error { return p.store.releaseContainer(id) }

// Prepare pulls the images that spec requires and applies their configuration to spec. A repeated call uses the same
// images, even if their tags have moved.
func (p *Step) Prepare(ctx context.Context, spec *isolate.Spec) error {
	if err := p.prepareImages(ctx, spec); err != nil {
		return err
	}
	if err := p.store.evictForAllocation(ctx, spec); err != nil { // the container may need less than its allocation
		p.store.log.Warn("failed to remove unused images", "container_id", spec.ID, "err", err)
	}
	return nil
}

func (p *Step) prepareImages(ctx context.Context, spec *isolate.Spec) error {
	if spec.Debug || spec.Container == nil && len(spec.StepImages) == 0 {
		return nil
	}
	w, err := p.imageNeedsOf(spec)
	if err != nil || len(w.requests) == 0 {
		return err
	}
	if w.docker != nil && w.docker.privileged {
		if err := p.store.cfg.checkPrivilege(spec.Roles); err != nil {
			return err
		}
	}
	images, err := p.acquireImages(ctx, spec, w.requests)
	if err != nil {
		return err
	}
	if spec.Restart {
		if err := p.store.discardScratch(spec.ID); err != nil {
			return err
		}
	}
	spec.Container = w.container
	n := 0
	if root := w.chooseRoot(spec, images); root != nil {
		if err := p.applyRootImage(ctx, spec, w, root); err != nil {
			p.store.RecordFailure(spec.ID)
			return err
		}
		n = 1
	}
	volumeImages := images[len(images)-len(spec.StepImages)-len(w.volumes):]
	for i, v := range w.volumes {
		root, err := p.overlayFor(spec, n+i, volumeImages[i], v.GetMode() == mesos.Volume_RO)
		if err != nil {
			return err
		}
		spec.Volumes = append(slices.Clip(spec.Volumes), isolate.Volume{Image: root, Target: v.GetContainerPath(), ReadOnly: root.ReadOnly})
	}
	return nil
}

// Prefetch pulls the images that a container will need, with its credentials. spec needs no ID and no sandbox.
func (s *Store) Prefetch(ctx context.Context, spec *isolate.Spec) error {
	w, err := s.Step().imageNeedsOf(spec)
	if err != nil {
		return err
	}
	ids := make([]string, len(w.requests))
	for n, r := range w.requests {
		r.Workload, r.Progress = spec.Workload, nil
		if ids[n], err = s.Pull(egress.NewContext(ctx, spec.Egress), r); err != nil {
			return err
		}
	}
	return s.markPrefetched(spec.Workload, ids)
}

// imageNeeds describes the images that a container requires.
type imageNeeds struct {
	container *mesos.ContainerInfo // the ContainerInfo without its image volumes
	requests  []Request            // the root image comes first, if there is one
	root      bool
	docker    *options // nil unless the container is of type DOCKER
	volumes   []*mesos.Volume
}

func (p *Step) imageNeedsOf(spec *isolate.Spec) (*imageNeeds, error) {
	w := &imageNeeds{container: proto.CloneOf(spec.Container)}
	if w.container == nil { // only init steps have images
		w.container = &mesos.ContainerInfo{Type: mesos.ContainerInfo_MESOS.Enum()}
	}
	tell := stderrLogger(spec)
	c := w.container
	if info := c.GetDocker(); info != nil && c.GetType() == mesos.ContainerInfo_DOCKER {
		var err error
		if w.docker, err = parseDockerInfo(c); err != nil {
			return nil, err
		}
		w.root = true
		w.requests = append(w.requests, Request{Name: info.GetImage(), ForceResolve: info.GetForcePullImage(), Auth: dockerConfigFromURIs(spec), Progress: tell})
	} else if image := c.GetMesos().GetImage(); image != nil {
		r, err := p.request(image, tell)
		if err != nil {
			return nil, err
		}
		w.root = true
		w.requests = append(w.requests, r)
	}
	rest := c.Volumes[:0]
	for _, v := range c.Volumes {
		if v.GetImage() == nil {
			rest = append(rest, v)
			continue
		}
		r, err := p.request(v.GetImage(), tell)
		if err != nil {
			return nil, fmt.Errorf("volume %q: %w", v.GetContainerPath(), err)
		}
		w.requests = append(w.requests, r)
		w.volumes = append(w.volumes, v)
	}
	c.Volumes = rest
	w.addStepImages(spec, tell)
	for n, r := range w.requests {
		if !r.ForceResolve {
			w.requests[n].Pin = spec.ImagePins.Find(r.Name)
		}
	}
	return w, nil
}

func (p *Step) request(i *mesos.Image, tell func(string)) (Request, error) {
	switch {
	case i.GetType() == mesos.Image_APPC:
		return Request{}, fmt.Errorf("%w: Appc images are not supported: use type DOCKER for Docker and OCI images", isolate.ErrStart)
	case i.GetDocker() == nil:
		return Request{}, fmt.Errorf("%w: an image of type DOCKER needs its docker.name", isolate.ErrStart)
	}
	r := Request{Name: i.GetDocker().GetName(), ForceResolve: !i.GetCached(), Progress: tell}
	if account := i.GetDocker().GetConfig(); account != nil {
		text, err := p.store.cfg.Secrets.Value(account)
		if err != nil {
			return Request{}, fmt.Errorf("%w: docker.config of image %s: %w", isolate.ErrStart, r.Name, err)
		}
		r.Auth = append([]byte{}, text...)
	}
	return r, nil
}

// stderrLogger returns a function that writes progress messages to the task's stderr.
func stderrLogger(spec *isolate.Spec) func(string) {
	sandbox := *spec // copy, because spec changes later
	return func(line string) {
		root, err := sandbox.OpenSandbox(sandbox.Sandbox)
		if err != nil {
			return // best effort: the daemon's log records the outcome
		}
		defer root.Close()
		f, err := beneath.RequireRegular(root.OpenFile("stderr", os.O_WRONLY|os.O_APPEND|unix.O_NONBLOCK, 0))
		if err != nil {
			return
		}
		_, _ = f.WriteString("muster: " + line + "\n")
		f.Close()
	}
}

// acquireImages returns the images that are already recorded for the container, or else pulls and records them.
func (p *Step) acquireImages(ctx context.Context, spec *isolate.Spec, requests []Request) ([]*Image, error) {
	if before := p.store.imagesOf(spec.ID); len(before) == len(requests) {
		return before, nil
	}
	var images []*Image
	var ids []string
	for _, r := range requests {
		r.Workload = spec.Workload
		img, unpin, err := p.store.get(egress.NewContext(ctx, spec.Egress), r)
		if err != nil {
			return nil, err
		}
		defer unpin()
		images, ids = append(images, img), append(ids, img.ID)
	}
	return images, p.store.recordUse(spec.ID, spec.Workload, ids)
}

// overlayFor returns the Root that tells the shim how to mount an image. Data that the container writes to this root
// counts towards its disk quota.
func (p *Step) overlayFor(spec *isolate.Spec, n int, img *Image, readOnly bool) (*isolate.Root, error) {
	root := &isolate.Root{Layers: p.store.layerPaths(img.Layers), ReadOnly: readOnly}
	if readOnly {
		return root, nil
	}
	all := isolate.ScratchDir(p.store.cfg.Dir, spec.ID)
	if err := os.MkdirAll(all, 0o700); err != nil {
		return nil, err
	}
	// New subdirectories inherit the quota project.
	if err := diskquota.JoinProject(cmp.Or(spec.TopLevelSandbox, spec.Sandbox), all); err != nil {
		return nil, err
	}
	root.Scratch = filepath.Join(all, strconv.Itoa(n))
	return root, os.MkdirAll(root.Scratch, 0o700)
}

// applyRootImage makes img the container's root and applies the image's configuration to spec.
func (p *Step) applyRootImage(ctx context.Context, spec *isolate.Spec, w *imageNeeds, img *Image) error {
	root, err := p.overlayFor(spec, 0, img, false) // writable, because mount points must be created in it
	if err != nil {
		return err
	}
	if root.Persistent = spec.WritableLayer != "" && spec.Step == nil; root.Persistent {
		if root.Scratch, err = p.store.writable.Acquire(ctx, spec.WritableLayer, spec.ID, img.ID); err != nil {
			return err
		}
	}
	run := img.Run
	if o := w.docker; o != nil {
		if o.entrypoint != nil {
			run.Entrypoint, run.Cmd = nil, nil
			if *o.entrypoint != "" {
				run.Entrypoint = []string{*o.entrypoint}
			}
		}
		root.Entrypoint, root.Hold = []string{}, o.hold
		if !slices.Equal(run.Entrypoint, []string{""}) {
			root.Entrypoint = append(root.Entrypoint, run.Entrypoint...)
		}
		root.ReadOnly, root.Writable = o.readOnly, append(slices.Clip(run.Volumes), o.writable...)
		spec.Sysctls, spec.Privileged, spec.NewPrivileges = o.sysctls, o.privileged, o.newPrivileges
		spec.Capabilities = o.capabilities
		spec.OpenStdin, spec.PidsLimit = o.openStdin, o.pidsLimit
		spec.Hostname = cmp.Or(o.hostname, spec.Hostname)
		run.Dir = cmp.Or(o.dir, run.Dir, "/")
		run.StopSignal = cmp.Or(o.stopSignal, run.StopSignal)
		spec.Limits = o.limits(spec.Limits)
		if o.privileged {
			if err := addAnonymousVolumes(spec, root.Scratch, o.writable); err != nil {
				return err
			}
		}
	}
	task := spec.Command
	if spec.Command, err = run.command(task, w.docker != nil); err != nil {
		return err
	}
	spec.RunAsInit = spec.RunAsInit && spec.Step == nil || isInit(spec.Command)
	if w.docker != nil && w.docker.first != nil {
		spec.RunAsInit = *w.docker.first
	}
	var name string
	if root.User, name, err = p.resolveUser(spec, w, run.User, root.Layers); err != nil {
		return err
	}
	home := ""
	if w.docker != nil {
		home = w.docker.home
	}
	spec.Env = run.environment(spec.Env, task, name, home)
	if w.docker != nil {
		spec.Env = overrideEnv(w.docker.removeUnset(spec.Env, run.Env, task), w.docker.env)
	}
	if spec.StopSignal, err = parseSignal(run.StopSignal); err != nil {
		return err
	}
	if run.Dir != "" {
		spec.WorkDir = path.Join("/", run.Dir)
	}
	if u := root.User; u != nil { // later steps write to the sandbox as this user
		if err := spec.ChownSandbox(u.UID, u.GID); err != nil {
			return err
		}
	}
	spec.Root = root
	return nil
}

// resolveUser returns the user that the command runs as, and its name. A nil user means that spec.User is looked up on
// the host.
//
// For containers of type MESOS, the command runs as the user of the task or its framework. If that would default to
// root, the image's user is used instead. An image can never map another user to root. A name that exists on the host
// refers to the host's user. A numeric ID does not count as a name, because operators allow users by name.
//
// For containers of type DOCKER, the precedence is that of `docker run`: the user parameter, the task's user, the
// image's user, root.
func (p *Step) resolveUser(spec *isolate.Spec, w *imageNeeds, image string, layers []string) (u *isolate.User, name string, err error) {
	task := spec.Command.GetUser()
	if spec.User == "" { // this node is configured not to switch users
		task = ""
	}
	asked := cmp.Or(task, spec.User)
	theirs := asked != "" && !fsuser.Exists(asked)
	switch {
	case w.docker != nil:
		name = cmp.Or(w.docker.user, task, image, "0")
	case theirs:
		name = asked
	case task == "" && image != "" && (spec.User == "" || spec.User == "root"):
		name = image
	default:
		return nil, "", nil
	}
	u, home, err := findUser(layers, name)
	if err != nil {
		return nil, "", err
	}
	if w.docker != nil {
		w.docker.home = cmp.Or(home, "/")
	}
	if w.docker != nil && len(w.docker.groups) > 0 {
		err = addGroups(u, layers, w.docker.groups)
	}
	if w.docker == nil && theirs && u.UID == 0 {
		err = fmt.Errorf("%w: user %q maps to root in the image: to run as root, set the user to root", isolate.ErrStart, name)
	}
	if name, _, _ = strings.Cut(name, ":"); name == "0" {
		name = "root"
	}
	return u, name, err
}
