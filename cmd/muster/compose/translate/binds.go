package translate

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"muster/cmd/muster/compose/storage"
	"muster/node/secrets/catalog"
)

// BindPrefix starts the names of the configs and volumes that stand for bind mounts.
const BindPrefix = storage.BindPrefix

// timezoneFiles are mounted by many Compose files to pass on this machine's time zone.
var timezoneFiles = []string{"/etc/localtime", "/etc/timezone"}

// addBind translates a bind mount. A path in the project belongs to this machine, and any other path to the nodes.
func (s *service) addBind(m mount, source string) {
	relative, err := filepath.Rel(s.Project.WorkingDir, source)
	switch {
	case strings.HasSuffix(source, "docker.sock") || strings.HasSuffix(source, "podman.sock"):
		s.warnAt("volumes", "%s is not mounted: muster has no Docker API", source)
	case slices.Contains(timezoneFiles, source):
		m.readOnly = true
		s.addLocalBind(m, source, source[1:])
	case err == nil && (s.Relative[source] || filepath.IsLocal(relative)):
		s.addLocalBind(m, source, filepath.ToSlash(relative))
	default:
		s.warnAt("volumes", "%s is a path on the node: the service starts only if the path exists there and the "+
			"setting host_path_volumes allows it", source)
		m.hostPath = source
		s.mounts = append(s.mounts, m)
	}
}

// addLocalBind ships existing files as a config. A missing or empty directory is meant for data and becomes a volume.
func (s *service) addLocalBind(m mount, source, relative string) {
	name := BindPrefix + slug(relative)
	m.source = storage.Source{Kind: storage.Bind, Name: relative}
	stored, subpath := s.findBind(m)
	mounted, _ := s.Storage.VolumeMountedAt(s.ID, m.target)
	hasData := stored != nil && (subpath == "" || stored == mounted)
	content, err := catalog.Content(nil), fs.ErrNotExist
	if !hasData { // a volume stays one, even if local files appear later
		content, err = s.Read(source)
	}
	isFile := looksLikeFile(relative) && looksLikeFile(m.target) || slices.Contains(timezoneFiles, source)
	wasSkipped := mounted == nil && s.Deployed[s.ID].Labels[ImageVolumesLabel] == "" &&
		formerFileName.MatchString(relative) && formerFileName.MatchString(m.target)
	switch missing := errors.Is(err, fs.ErrNotExist); {
	case missing && isFile && !hasData:
		s.warnAt("volumes", "%s is not mounted: the file %s does not exist", m.target, source)
		return
	case missing && wasSkipped && s.Undisturbed[s.ID]:
		s.warnOfDeferred(m.target)
		return
	case missing || err == nil && onlyPlaceholders(content):
		if wasSkipped && !m.readOnly {
			s.NewlyBound = append(s.NewlyBound, m.target)
		}
		v := volume{source: m.source, stored: stored, dir: name, key: s.key + ".volumes"}
		if stored != nil {
			v.source = stored.Source()
		}
		m.volume, m.subpath, m.noCopy = s.useVolume(v), subpath, true
	default:
		m.config = s.out.Group + "/" + name
		for _, inner := range s.innerBinds(&volume{source: m.source}) {
			s.warnAt("volumes", "%s has only the local files of %s, not the data of the %s",
				m.target, relative, inner.Source())
		}
		if err == nil {
			err = s.addItem(Item{Kind: catalog.Config, Name: m.config, Content: content, local: source})
		}
		if err != nil {
			s.failAt("volumes", "cannot ship %s: %v; use a named volume for data, and build large files into the image",
				relative, err)
		} else if !m.readOnly {
			s.warnAt("volumes", "each container gets a copy of %s, and its changes are lost when it stops; "+
				"add :ro, or use a named volume for data", relative)
		}
	}
	s.mounts = append(s.mounts, m)
}

// fileName matches the names of configuration files, scripts and certificates. Any other missing path becomes a
// directory, as in Docker. It leaves out extensions that also end the names of projects, as in acme.sh and wiki.js.
var fileName = regexp.MustCompile(`([^/]\.(cfg|cnf|conf|crt|css|html|ini|json|key|lua|pem|php|properties|rb|sql|` +
	`template|toml|txt|xml|ya?ml)|\.env|\.htaccess|\.htpasswd|(Caddy|Core|Docker|Gem|Make|Proc)file)$`)

// formerFileName matches the missing paths that earlier releases did not mount.
var formerFileName = regexp.MustCompile(`([^/]\.[a-z]{2,10}|[a-z]file)$`)

func looksLikeFile(p string) bool { return fileName.MatchString(p) }

// onlyPlaceholders reports whether a directory is empty, apart from the files that keep it in a Git repository.
func onlyPlaceholders(content catalog.Content) bool {
	placeholders := []string{".gitkeep", ".gitignore", ".keep", ".empty", ".placeholder", ".DS_Store"}
	return content.IsDir() && !slices.ContainsFunc(content, func(f catalog.File) bool {
		return !f.Dir && !slices.Contains(placeholders, path.Base(f.Path))
	})
}

var notInName = regexp.MustCompile(`[^A-Za-z0-9./-]`)

// slug converts a path to a name. Different paths get different names.
func slug(p string) string {
	const maxLength = 100
	name := notInName.ReplaceAllString(p, "-")
	if name != p || len(name) > maxLength {
		sum := sha256.Sum256([]byte(p))
		name = fmt.Sprintf("%.*s-%x", maxLength, name, sum[:4])
	}
	return strings.ReplaceAll(name, "/", "_")
}
