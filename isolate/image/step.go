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
	"muster/isolate/beneath"
	"muster/isolate/fsuser"
	"muster/isolate/quota"
	"muster/offers/mesos"
)

// Step gives containers the images that they ask for.
type Step struct{ store *Store }

var _ isolate.Step = (*Step)(nil)

// Step returns the step that uses s.
func (s *Store) Step() *Step { return &Step{s} }

// Name is what errors call the step.
func (p *Step) Name() string { return "image" }

// List names the containers that have images.
func (p *Step) List() ([]isolate.ID, error) { return p.store.containers() }

// Cleanup ends a container's use of its images.
func (p *Step) Cleanup(_ context.Context, id isolate.ID) error { return p.store.leave(id) }

// Prepare pulls what spec asks for and translates what that says. Done again, it
// takes the same images, whatever their names stand for by then.
func (p *Step) Prepare(ctx context.Context, spec *isolate.Spec) error {
	if spec.Debug || spec.Container == nil {
		return nil
	}
	w, err := p.wanted(spec)
	if err != nil || len(w.requests) == 0 {
		return err
	}
	images, err := p.obtain(ctx, spec, w.requests)
	if err != nil {
		return err
	}
	spec.Container = w.container
	n := 0
	if w.root {
		if err := p.root(spec, w, images[0]); err != nil {
			return err
		}
		n = 1
	}
	for i, v := range w.volumes {
		root, err := p.mount(spec, n+i, images[n+i], v.GetMode() == mesos.Volume_RO)
		if err != nil {
			return err
		}
		spec.Volumes = append(slices.Clip(spec.Volumes), isolate.Volume{Image: root, Target: v.GetContainerPath(), ReadOnly: root.ReadOnly})
	}
	return nil
}

// wishes are what a container wants of images.
type wishes struct {
	container *mesos.ContainerInfo // without the volumes that are images
	requests  []Request            // the root's first, if it is to have one
	root      bool
	docker    *options // of type DOCKER; else nil
	volumes   []*mesos.Volume
}

func (p *Step) wanted(spec *isolate.Spec) (*wishes, error) {
	w := &wishes{container: proto.CloneOf(spec.Container)}
	tell := stderr(spec)
	c := w.container
	if info := c.GetDocker(); info != nil && c.GetType() == mesos.ContainerInfo_DOCKER {
		var err error
		if w.docker, err = docker(c, &p.store.cfg); err != nil {
			return nil, err
		}
		w.root = true
		w.requests = append(w.requests, Request{Name: info.GetImage(), Fresh: info.GetForcePullImage(), Auth: brought(spec), Progress: tell})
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
	return w, nil
}

func (p *Step) request(i *mesos.Image, tell func(string)) (Request, error) {
	switch {
	case i.GetType() == mesos.Image_APPC:
		return Request{}, fmt.Errorf("%w: Appc images are not supported: type DOCKER is for Docker's and OCI's", isolate.ErrStart)
	case i.GetDocker() == nil:
		return Request{}, fmt.Errorf("%w: an image of type DOCKER needs its docker.name", isolate.ErrStart)
	}
	r := Request{Name: i.GetDocker().GetName(), Fresh: !i.GetCached(), Progress: tell}
	if account := i.GetDocker().GetConfig(); account != nil {
		text, err := p.store.cfg.Secrets.Value(account)
		if err != nil {
			return Request{}, fmt.Errorf("%w: docker.config of image %s: %w", isolate.ErrStart, r.Name, err)
		}
		r.Auth = append([]byte{}, text...)
	}
	return r, nil
}

// stderr returns what tells a task why it does not run yet.
func stderr(spec *isolate.Spec) func(string) {
	sandbox := *spec // as it is now
	return func(line string) {
		root, err := sandbox.OpenSandbox(sandbox.Sandbox)
		if err != nil {
			return // it is told for convenience; the daemon's log has the outcome
		}
		defer root.Close()
		f, err := beneath.Regular(root.OpenFile("stderr", os.O_WRONLY|os.O_APPEND|unix.O_NONBLOCK, 0))
		if err != nil {
			return
		}
		_, _ = f.WriteString("muster: " + line + "\n")
		f.Close()
	}
}

// obtain returns the images that a container was given before, or gives it some.
func (p *Step) obtain(ctx context.Context, spec *isolate.Spec, requests []Request) ([]*Image, error) {
	if before := p.store.taken(spec.ID); len(before) == len(requests) {
		return before, nil
	}
	var images []*Image
	var ids []string
	for _, r := range requests {
		img, unpin, err := p.store.get(ctx, r)
		if err != nil {
			return nil, err
		}
		defer unpin()
		images, ids = append(images, img), append(ids, img.ID)
	}
	return images, p.store.take(spec.ID, spec.Workload, ids)
}

// mount says how the shim is to mount an image. What is written over it is of the container's disk.
func (p *Step) mount(spec *isolate.Spec, n int, img *Image, readOnly bool) (*isolate.Root, error) {
	root := &isolate.Root{Layers: p.store.dirs(img.Layers), ReadOnly: readOnly}
	if readOnly {
		return root, nil
	}
	all := isolate.ScratchDir(p.store.cfg.Dir, spec.ID)
	if err := os.MkdirAll(all, 0o700); err != nil {
		return nil, err
	}
	if err := quota.Share(cmp.Or(spec.Outermost, spec.Sandbox), all); err != nil { // and so what is made in it
		return nil, err
	}
	root.Scratch = filepath.Join(all, strconv.Itoa(n))
	return root, os.MkdirAll(root.Scratch, 0o700)
}

// root makes an image the root of a container, and heeds what it says.
func (p *Step) root(spec *isolate.Spec, w *wishes, img *Image) error {
	root, err := p.mount(spec, 0, img, false) // what it sees besides must be mounted somewhere
	if err != nil {
		return err
	}
	run := img.Run
	if o := w.docker; o != nil {
		if o.entrypoint != nil {
			run.Entrypoint, run.Cmd = nil, nil
			if *o.entrypoint != "" {
				run.Entrypoint = []string{*o.entrypoint}
			}
		}
		root.ReadOnly, root.Writable = o.readOnly, append(slices.Clip(run.Volumes), o.writable...)
		spec.Sysctls, spec.Privileged = o.sysctls, o.privileged
		spec.Hostname = cmp.Or(o.hostname, spec.Hostname)
		run.Dir = cmp.Or(o.dir, run.Dir, "/")
		run.StopSignal = cmp.Or(o.stopSignal, run.StopSignal)
		spec.Limits = o.limits(spec.Limits)
	}
	task := spec.Command
	if spec.Command, err = run.command(task, w.docker != nil); err != nil {
		return err
	}
	spec.First = isInit(spec.Command)
	if w.docker != nil && w.docker.first != nil {
		spec.First = *w.docker.first
	}
	var name string
	if root.User, name, err = p.user(spec, w, run.User, root.Layers); err != nil {
		return err
	}
	home := ""
	if w.docker != nil {
		home = w.docker.home
	}
	spec.Env = run.environment(spec.Env, task, name, home)
	if w.docker != nil {
		spec.Env = shadow(spec.Env, w.docker.env)
	}
	if spec.StopSignal, err = signal(run.StopSignal); err != nil {
		return err
	}
	if run.Dir != "" {
		spec.WorkDir = path.Join("/", run.Dir)
	}
	if u := root.User; u != nil { // the steps to come put something in it, as the user's
		if err := spec.GiveSandbox(u.UID, u.GID); err != nil {
			return err
		}
	}
	spec.Root = root
	return nil
}

// user is whom the command runs as, and its name; nil is spec.User, by the host's database.
//
// Type MESOS: the user of the task or its framework, and where that is root the
// image's: an image makes nobody root. A name that this machine knows is the
// machine's: operators allow users by their names, so a number is none.
// Type DOCKER, as for `docker run`: the parameter user, the task's, the image's, root.
func (p *Step) user(spec *isolate.Spec, w *wishes, image string, layers []string) (u *isolate.User, name string, err error) {
	task := spec.Command.GetUser()
	if spec.User == "" { // this node does not switch users
		task = ""
	}
	asked := cmp.Or(task, spec.User)
	theirs := asked != "" && !fsuser.Known(asked)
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
		err = join(u, layers, w.docker.groups)
	}
	if w.docker == nil && theirs && u.UID == 0 {
		err = fmt.Errorf("%w: user %q is root in the image: who is to be that is called root", isolate.ErrStart, name)
	}
	if name, _, _ = strings.Cut(name, ":"); name == "0" {
		name = "root"
	}
	return u, name, err
}
