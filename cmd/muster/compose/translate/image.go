package translate

import (
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"muster/node/frameworks/projects"
)

// Build describes an image that the local Docker or Podman has to build.
type Build struct {
	Key       string   // such as services.web.build
	Image     string   // repository name in the cluster, such as shop/web
	Fallback  string   // the service's key image, or ""
	Context   string   // a directory or a URL
	File      string   // path of the Dockerfile, relative to Context
	Inline    string   // content of the Dockerfile, instead of File
	Platforms []string // from platform or build.platforms; empty allows any
	Flags     []string // further flags of `docker build`
	Env       []string // variables that hold build secrets
	Units     []*Unit  // the units that run the image
}

// SetImage makes the build's units run the given image.
func (b *Build) SetImage(image string) {
	for _, u := range b.Units {
		u.setImage(image)
	}
}

func (s *service) takeImage() {
	if name := s.config.Image; strings.HasSuffix(name, ":") || strings.ContainsAny(name, "\r\n") {
		s.failAt("image", "%q is not a valid image name: check the variables that it uses", name)
	}
	c := s.config
	s.docker.Image = take(&c.Image)
	s.Platform = take(&c.Platform)
	if c.Build != nil {
		s.takeBuild()
		takeIf(&c.PullPolicy, types.PullPolicyBuild, types.PullPolicyAlways, types.PullPolicyNever)
	} else if s.pullsAtUp = c.PullPolicy == types.PullPolicyAlways; s.pullsAtUp {
		// A service's container must restart with its own image, or it would lose its files.
		s.docker.ForcePull = s.Kind != Service
		take(&c.PullPolicy)
	} else if _, interval, err := c.GetPullPolicy(); err == nil && interval > 0 && s.Kind == Service {
		s.PullInterval, c.PullPolicy = interval, "" // any other policy is reported as unused
	}
	s.NeverPulls = c.PullPolicy == types.PullPolicyNever
	takeIf(&c.PullPolicy, types.PullPolicyMissing, types.PullPolicyNever)
}

func (s *service) takeBuild() {
	c := s.config.Build
	b := &Build{
		Key: s.key + ".build", Image: s.out.Group[1:] + "/" + s.segment(), Fallback: s.docker.Image,
		Context: take(&c.Context), File: take(&c.Dockerfile), Inline: take(&c.DockerfileInline), Units: []*Unit{s.Unit},
	}
	s.out.Builds, s.docker.Image = append(s.out.Builds, b), b.Image
	flag := func(name string, values ...string) {
		for _, value := range values {
			if value != "" {
				b.Flags = append(b.Flags, "--"+name+"="+value)
			}
		}
	}
	pairs := func(name string, m map[string]string) {
		for _, key := range sortedKeys(m) {
			flag(name, key+"="+m[key])
		}
	}
	flag("target", take(&c.Target))
	flag("network", take(&c.Network))
	b.Platforms = take(&c.Platforms)
	if s.Platform != "" { // the loader has checked that build.platforms lists it
		b.Platforms = []string{s.Platform}
	}
	flag("tag", take(&c.Tags)...)
	flag("tag", b.Fallback) // another service's Dockerfile may start from this name
	flag("add-host", slices.Sorted(slices.Values(take(&c.ExtraHosts).AsList(":")))...)
	pairs("build-arg", take(&c.Args).ToMapping())
	pairs("label", take(&c.Labels))
	for name, context := range c.AdditionalContexts {
		if other, ok := strings.CutPrefix(context, types.ServicePrefix); ok {
			c.AdditionalContexts[name] = "docker-image://" + s.out.Group[1:] + "/" + projects.IDSegment(other)
		}
	}
	pairs("build-context", take(&c.AdditionalContexts))
	if take(&c.NoCache) {
		flag("no-cache", "true")
	}
	if take(&c.Pull) {
		flag("pull", "true")
	}
	for _, key := range take(&c.SSH) {
		flag("ssh", strings.TrimSuffix(key.ID+"="+key.Path, "="))
	}
	for i := range c.Secrets {
		source, id := take(&c.Secrets[i].Source), take(&c.Secrets[i].Target)
		if id == "" {
			id = source
		}
		if secret := s.Project.Secrets[source]; secret.File != "" {
			flag("secret", "id="+id+",src="+secret.File)
		} else {
			flag("secret", "id="+id+",env="+secret.Environment)
			b.Env = append(b.Env, secret.Environment+"="+s.Project.Environment[secret.Environment])
		}
	}
}

// shareBuiltImages makes a service run the image that another service builds, if it names that image.
func (t *translator) shareBuiltImages() {
	plain := func(name string) string { return strings.TrimSuffix(name, ":latest") }
	for _, b := range t.out.Builds {
		names := []string{plain(b.Fallback), t.Project.Name + "-" + b.Units[0].Name} // the second is Docker Compose's default
		for _, s := range t.services {
			if s.config.Build == nil && slices.Contains(names, plain(s.docker.Image)) {
				s.setImage(b.Image)
				b.Units = append(b.Units, s.Unit)
			}
		}
	}
}

// expandImages gives the units the image names that the cluster will store, so that the right images are inspected.
func (t *translator) expandImages() {
	if t.ExpandImage == nil {
		return
	}
	for _, s := range t.services {
		if full := t.ExpandImage(s.docker.Image); full != s.docker.Image {
			s.setImage(full)
		}
	}
}
