//go:build release

package compose

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
)

// editedFile is a Compose file that is edited at random. It is a plain value, so an assignment saves a version.
type editedFile struct {
	project  string
	services [4]editedService // named s0 to s3
	volumes  [3]editedVolume
}

type editedService struct {
	replicas    int // 0 if the service is not in the file
	revision    int
	imageVolume bool           // its image has the VOLUME /image
	anonymous   bool           // it has the anonymous volume /anonymous
	mounts      [4]editedMount // at /m0 to /m3
}

// editedMount has a source from editedSources, or none.
type editedMount struct {
	source   string
	readOnly bool
}

type editedVolume struct {
	key, name, scope string
	external         bool
}

// editedSources are indexes of editedFile.volumes, and paths.
var editedSources = []string{"0", "0", "1", "1", "2", "./data", "./data/db", "./data/db/wal", "./data/example.com"}

func newEditedFile(project string, r *rand.Rand) editedFile {
	f := editedFile{project: project, volumes: [3]editedVolume{{key: "one"}, {key: "two"}, {key: "three"}}}
	f.volumes[2].name = project + "-fixed"
	for n := range 1 + r.IntN(2) {
		f.services[n] = newEditedService(r)
	}
	return f
}

func newEditedService(r *rand.Rand) editedService {
	s := editedService{replicas: 1, imageVolume: r.IntN(4) == 0, anonymous: r.IntN(4) == 0}
	for n := range 1 + r.IntN(2) {
		s.mounts[n].source = editedSources[r.IntN(len(editedSources))]
	}
	return s
}

func (f *editedFile) volume(m editedMount) *editedVolume {
	if len(m.source) != 1 {
		return nil
	}
	return &f.volumes[m.source[0]-'0']
}

// edit makes one random change, and returns its name.
func (f *editedFile) edit(r *rand.Rand) string {
	for before := *f; ; {
		s, other := &f.services[r.IntN(len(f.services))], &f.services[r.IntN(len(f.services))]
		if s.replicas == 0 {
			continue
		}
		m := &s.mounts[r.IntN(2)]
		edits := map[string]func(){
			"change a variable":          func() { s.revision++ },
			"mount another source":       func() { m.source = editedSources[r.IntN(len(editedSources))] },
			"remove a mount":             func() { *m = editedMount{} },
			"swap mount points":          func() { s.mounts[0], s.mounts[1] = s.mounts[1], s.mounts[0] },
			"toggle read-only":           func() { m.readOnly = !m.readOnly && m.source != "" },
			"toggle an anonymous volume": func() { s.anonymous = !s.anonymous },
		}
		if !s.imageVolume { // with replicas, muster warns that it does not keep an image's VOLUME
			edits["scale"] = func() { s.replicas = 3 - s.replicas }
		}
		if other.replicas == 0 {
			edits["add a service"] = func() { *other = newEditedService(r) }
			edits["add a second user"] = func() { *other = editedService{replicas: 1, mounts: s.mounts} }
			edits["rename a service"] = func() { *s, *other = *other, *s }
		} else if other != s {
			edits["remove a service"] = func() { *s = editedService{} }
			edits["swap services"] = func() { s.mounts, other.mounts = other.mounts, s.mounts }
		}
		if v := f.volume(*m); v != nil {
			name := cmp.Or(v.name, f.project+"_"+v.key)
			edits["rename a volume's key"] = func() { v.key, v.name = v.key+"x", name }
			edits["replace a volume"] = func() { *v = editedVolume{key: v.key + "y"} }
			edits["toggle external"] = func() { v.external, v.name = !v.external, name }
			edits["set the scope shared"] = func() { v.scope = "shared" }
		}
		if r.IntN(4) == 0 {
			edits["rename the project"] = func() { f.project += "r" }
		}
		name := slices.Sorted(maps.Keys(edits))[r.IntN(len(edits))]
		if edits[name](); *f != before {
			return name
		}
	}
}

// mountEverything leaves one service with all sources, which shows the data that the edits have left unmounted.
func (f *editedFile) mountEverything() string {
	mounts := [4]editedMount{{source: "0"}, {source: "1"}, {source: "2"}, {source: "./data"}}
	f.services = [4]editedService{{replicas: 1, mounts: mounts}}
	return "mount everything"
}

// text returns the file. keys returns further keys for a service.
func (f editedFile) text(keys func(service int) string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "name: %s\nservices:\n", f.project)
	for n, s := range f.services {
		if s.replicas == 0 {
			continue
		}
		image, mounts := "box", []string{}
		if s.imageVolume {
			image = "database"
		}
		if s.anonymous {
			mounts = append(mounts, "/anonymous")
		}
		for at, m := range s.mounts {
			if v := f.volume(m); v != nil {
				m.source = v.key
			}
			if mode := map[bool]string{true: "ro", false: "rw"}[m.readOnly]; m.source != "" {
				mounts = append(mounts, fmt.Sprintf(`"%s:/m%d:%s"`, m.source, at, mode))
			}
		}
		fmt.Fprintf(&b, "  s%d: {image: %s, scale: %d, environment: {REVISION: %d}, volumes: [%s], %s}\n",
			n, image, s.replicas, s.revision, strings.Join(mounts, ", "), keys(n))
	}
	b.WriteString("volumes:\n")
	for _, v := range f.volumes {
		fmt.Fprintf(&b, "  %s: {external: %t", v.key, v.external)
		if v.name != "" {
			b.WriteString(", name: " + v.name)
		}
		if v.scope != "" {
			b.WriteString(", x-muster: {scope: " + v.scope + "}")
		}
		b.WriteString("}\n")
	}
	return b.String()
}
