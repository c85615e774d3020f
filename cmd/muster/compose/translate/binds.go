package translate

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"

	"muster/cmd/muster/compose/storage"
	"muster/node/frameworks/definition"
	"muster/node/secrets/catalog"
)

// BindPrefix starts the names of the configs and volumes that stand for bind mounts.
const BindPrefix = storage.BindPrefix

// timezoneFiles are mounted by many Compose files to pass on the host's time zone.
var timezoneFiles = []string{"/etc/localtime", "/etc/timezone"}

// addBind translates a bind mount. A path in the project belongs to this machine, and any other path to the nodes.
func (s *service) addBind(m mount, source string) {
	relative, local := s.localPath(source)
	isEngineSocket := strings.HasSuffix(source, "docker.sock") || strings.HasSuffix(source, "podman.sock")
	switch {
	case isEngineSocket:
		s.failAt("volumes", "%s cannot be mounted, because muster has no Docker API: remove the mount if the "+
			"service works without it; instead of a proxy that reads labels, %s", source, useIngress)
	case slices.Contains(timezoneFiles, source) && m.target == source:
		s.parameter("timezone-file", source)
	case slices.Contains(timezoneFiles, source):
		m.readOnly = true
		s.addLocalBind(m, source, source[1:])
	case local:
		s.addLocalBind(m, source, relative)
	default:
		m.hostPath = source
		s.mounts = append(s.mounts, m)
	}
}

// addLocalBind ships files that no container changes as a config, if they fit. Anything else becomes a volume.
func (s *service) addLocalBind(m mount, source, relative string) {
	m.source = storage.Source{Kind: storage.Bind, Name: relative}
	content, err := s.Read(source)
	missing := errors.Is(err, fs.ErrNotExist)
	hasFiles := !missing && (err != nil || !OnlyPlaceholders(content))
	isFile := err == nil && !content.IsDir() || err != nil && s.IsFile != nil && s.IsFile(source)
	v := volume{source: m.source, dir: BindPrefix + slug(relative), key: s.key + ".volumes"}
	config := Item{Kind: catalog.Config, Name: s.out.Group + "/" + v.dir, Content: content, local: source}
	isTimezone := slices.Contains(timezoneFiles, source)
	if !isTimezone {
		v.stored, m.subpath = s.findBind(m)
	}
	mounted, _ := s.Storage.VolumeMountedAt(s.ID, m.target)
	mustBeConfig := hasFiles && s.whyNotImported(config.Name) != ""
	switch {
	case v.stored != nil && v.stored.Import != nil && v.stored != mounted && mustBeConfig:
		s.addConfigBind(m, config, err)
		return
	case v.stored != nil && m.subpath == "":
		s.adoptBind(m, v.stored, hasFiles, isFile)
	case v.stored != nil && v.stored == mounted:
	case v.stored != nil && v.stored.Import != nil && hasFiles:
		v.stored.Import.NewMounts = append(v.stored.Import.NewMounts, m.subpath)
	case missing && isTimezone:
		s.warnAt("volumes", "%s is not mounted: this machine has no %s", m.target, source)
		return
	case missing && looksLikeFile(relative) && looksLikeFile(m.target):
		s.failAt("volumes", "the file %s does not exist: create it, or remove its mount at %s", source, m.target)
		return
	case missing:
		m.missingPath = source
	case !hasFiles:
		m.hasSubdirs = slices.ContainsFunc(content, func(f catalog.File) bool {
			return f.Dir && path.Clean(f.Path) != "." || strings.Contains(f.Path, "/")
		})
		if m.hasSubdirs && !m.readOnly && v.stored == nil {
			s.warnAt("volumes", "%s lacks the empty directories in %s: create them in the container, or add a file to "+
				"one of them before the first `up`", m.target, relative)
		}
	case isTimezone || mustBeConfig || err == nil && (m.readOnly || s.copiesPerReplica(source)) && !s.isWritten(m):
		s.addConfigBind(m, config, err)
		return
	default:
		v.stored, m.subpath, v.imported = nil, "", &storage.Import{Pending: true, File: isFile}
	}
	deployed, exists := s.Deployed[s.ID]
	if exists && IsOutdated(deployed.Labels) && mounted == nil && !hasFiles && !m.readOnly {
		s.NewlyBound = append(s.NewlyBound, m.target)
	}
	if v.stored != nil {
		v.source = v.stored.Source()
	}
	m.volume, m.noCopy = s.useVolume(v), true
	s.mounts = append(s.mounts, m)
}

// addConfigBind mounts local files as a config. err is the error from reading them.
func (s *service) addConfigBind(m mount, config Item, err error) {
	m.config, m.subpath = config.Name, ""
	if err == nil {
		err = s.addItem(config)
	}
	switch reason := s.whyNotImported(config.Name); {
	case err != nil && reason == "":
		s.failAt("volumes", "cannot ship %s: %v", m.source.Name, err)
	case err != nil:
		s.failAt("volumes", "cannot ship %s: %v; it has to be a config, because %s", m.source.Name, err, reason)
	case !m.readOnly:
		m.readOnly = true // each container would write to its own copy, and lose its changes
		s.reportReadOnly(m, config)
	}
	s.mounts = append(s.mounts, m)
}

// reportReadOnly reports a writable bind mount that has to be a config. It fails if the new definition would delete data
// that the containers have written, which is possible only if 0.7.0 has deployed them.
func (s *service) reportReadOnly(m mount, config Item) {
	deployed := s.Storage.Users[s.ID]
	hasWritableCopies := slices.Contains(deployed.WritableConfigs, m.target) && !deployed.Stopped
	if hasWritableCopies && !onlyStaticFiles(config.local, config.Content) {
		s.failAt("volumes", "the containers have temporary copies of %s, whose changes an update would delete: "+
			"copy those out with `muster compose cp`, and then add :ro or use a named volume", m.source.Name)
		return
	}

	reason := s.whyNotImported(config.Name)
	if !s.global && s.copiesPerReplica(config.local) { // `down` and `up` would not help
		reason = "the service has several replicas: add :ro, or use a named volume for data"
	}
	s.warnAt("volumes", "%s is mounted read-only, because %s", m.source.Name, reason)
}

// addEmptyBind mounts an empty directory of the sandbox for a bind mount that has no files and no writer. Unlike a
// volume, it does not tie the service to a node.
func (s *service) addEmptyBind(m mount) {
	if m.missingPath != "" && !s.hasInactiveWriter(m) { // nothing would ever fill the directory
		s.failAt("volumes", "%s does not exist: create it, or remove its mount at %s", m.missingPath, m.target)
		return
	}
	if s.nestsReadOnly(m) {
		s.warnAt("volumes", "%s is not mounted: %s is missing or empty", m.target, m.source.Name)
		return
	}
	if m.hasSubdirs {
		s.warnAt("volumes", "%s lacks the empty directories in %s: add a file to one of them", m.target, m.source.Name)
	}
	s.volumeMounts = append(s.volumeMounts,
		definition.Volume{ContainerPath: m.target, HostPath: "empty." + slug(m.target[1:]), Mode: "RO", Initialize: "empty"})
}

// nestsReadOnly reports whether a read-only mount would need a mount point that the node cannot create: one inside it,
// or its own inside another read-only mount.
func (s *service) nestsReadOnly(m mount) bool {
	targets := s.mountPoints()
	for _, other := range s.mounts {
		if other.readOnly && strings.HasPrefix(m.target, other.target+"/") {
			return true
		}
	}
	for _, r := range s.config.Secrets {
		targets = append(targets, r.Target, path.Join("/run/secrets", r.Target))
	}
	for _, r := range s.config.Configs {
		targets = append(targets, path.Join("/", r.Target))
	}
	return slices.ContainsFunc(targets, func(target string) bool { return strings.HasPrefix(target, m.target+"/") })
}

// fileName matches the names of configuration files, scripts and certificates. Any other missing path that a service
// writes becomes a directory, as in Docker. It leaves out extensions that also end the names of projects, as in acme.sh
// and wiki.js.
var fileName = regexp.MustCompile(`([^/]\.(cfg|cnf|conf|crt|css|html|ini|json|key|lua|pem|php|properties|rb|sql|` +
	`template|toml|txt|xml|ya?ml)|\.env|\.htaccess|\.htpasswd|(Caddy|Core|Docker|Gem|Make|Proc)file)$`)

func looksLikeFile(p string) bool { return fileName.MatchString(p) }

// OnlyPlaceholders reports whether a directory is empty, apart from the files that keep it in a Git repository.
func OnlyPlaceholders(content catalog.Content) bool {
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
