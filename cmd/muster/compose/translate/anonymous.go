package translate

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"muster/cmd/muster/compose/storage"
)

func anonymousName(target string) string {
	return storage.AnonymousPrefix + slug(strings.TrimPrefix(target, "/"))
}

// resolveAnonymous finds the storage of the mounts that have no source.
func (s *service) resolveAnonymous() {
	for i := range s.mounts {
		m := &s.mounts[i]
		if !m.anonymous() || m.source.Kind != "" {
			continue
		}
		m.source = storage.Source{Kind: storage.Anonymous, Name: s.Name + ":" + m.target}
		// As in Docker Compose, the mount inherits any volume that the previous container had at that path.
		var stored *storage.Volume
		if stored, m.subpath = s.Storage.VolumeMountedAt(s.ID, m.target); stored == nil {
			stored = s.Storage.Claim(storage.Query{Source: m.source, Dir: anonymousName(m.target), Service: s.ID})
		} else if len(stored.Sources) == 0 && stored.Source().Kind == storage.Anonymous {
			stored.Sources = []storage.Source{m.source}
		}
		if stored != nil || s.keepsAnonymous(*m) {
			m.volume = s.anonymousVolume(*m, stored)
		}
	}
}

func (s *service) anonymousVolume(m mount, stored *storage.Volume) *volume {
	v := volume{source: m.source, stored: stored, dir: anonymousName(m.target), key: s.key + ".volumes"}
	if stored != nil {
		v.source = stored.Source()
	}
	return s.useVolume(v)
}

// keepsAnonymous reports whether a new anonymous volume outlives its container. One that lies in a bind mount, such as
// node_modules, only uncovers the image's files. Keeping it would hide the files of a newer image.
func (s *service) keepsAnonymous(m mount) bool {
	covers := func(outer mount) bool { return outer.config != "" && strings.HasPrefix(m.target, outer.target+"/") }
	if s.Kind != Service || slices.ContainsFunc(s.mounts, covers) {
		return false
	}
	reason, deployed := s.whyStateless(), s.Storage.Users[s.ID]
	if slices.Contains(deployed.Temporary, m.target) && !deployed.Stopped {
		reason = "was deployed that way" // a change would restart it, and thereby delete the files
	} else if s.Deployed[s.ID].VolumeSize > 0 {
		return true
	}
	if s.several() && reason != "" {
		s.warnOfTemporary(m.target, reason)
		return false
	}
	return true
}

// whyStateless returns why the service must not get a persistent volume that the file does not name, or "".
func (s *service) whyStateless() string {
	deployed, exists := s.Deployed[s.ID]
	update := s.config.Deploy.UpdateConfig
	strategy, _ := s.extra["upgradeStrategy"].(map[string]any)
	overCapacity := strategy["maximumOverCapacity"]
	overlaps := (strategy != nil || update != nil && update.Order == "start-first") && fmt.Sprint(overCapacity) != "0"
	switch {
	case deployed.VolumeSize > 0:
	case s.extra["unreachableStrategy"] != nil && s.extra["unreachableStrategy"] != "disabled":
		return "has its own unreachableStrategy"
	case overlaps && (exists || overCapacity != nil): // a deployed service keeps its updates without downtime
		return "has its own update strategy"
	case slices.ContainsFunc(s.extraVolumes(), func(v map[string]any) bool {
		// The scheduler cannot add a second persistent volume to a deployed service.
		return v["external"] != nil || v["persistent"] != nil && (exists || v["containerPath"] == PersistentPath)
	}):
		return "has volumes in x-muster"
	}
	return ""
}

// warnOfPinning reports that a deployed or replicated service is about to lose its ability to fail over.
func (s *service) warnOfPinning(target string) {
	deployed, exists := s.Deployed[s.ID]
	if (exists || s.several()) && deployed.VolumeSize == 0 && !s.global && !s.writesVolumes() {
		s.warnAt("volumes", "with a volume for the image's VOLUME %s, the containers stay on their nodes even if "+
			"those fail: add `tmpfs: [%[1]s]` if its files are disposable", target)
	}
}

// warnOfUnusedPinning explains how to remove a persistent volume that is no longer mounted. It suggests that only if the
// volume is known to hold nothing but anonymous volumes.
func (s *service) warnOfUnusedPinning() {
	anonymous, others := false, map[*storage.Volume]string{}
	for _, v := range s.Storage.Volumes {
		if v.Source().Kind != storage.Anonymous {
			others[v] = "it has a name"
		} else if v.Service == s.ID {
			anonymous = true
		}
	}
	if anonymous && !s.global && !s.writesVolumes() && len(s.extraVolumes()) == 0 && !s.Storage.KeepsData(s.ID, others) {
		s.warnAt("volumes", "unused anonymous volumes keep the containers on their nodes even if those fail: to delete "+
			"them, run `muster service rm --wipe %s`, which stops the service, and then `up`", s.ID)
	}
}

func (s *service) warnOfTemporary(target, reason string) {
	text := fmt.Sprintf("the files in %s are lost when a container stops, because the service %s: use `tmpfs: [%[1]s]` "+
		"if they are disposable, or else mount a named volume that has `x-muster: {scope: shared}`", target, reason)
	s.Unstored = append(s.Unstored, text)
	s.warnAt("volumes", "%s", text)
}

func (s *service) warnOfDeferred(target string) {
	s.warnAt("volumes", "the running container has no volume at %s, so its files there are lost when it stops: "+
		"copy them out with `muster task exec` before the next update of the service", target)
}

func (s *service) extraVolumes() (volumes []map[string]any) {
	container, _ := s.extra["container"].(map[string]any)
	list, _ := container["volumes"].([]any)
	for _, element := range list {
		if v, ok := element.(map[string]any); ok {
			volumes = append(volumes, v)
		}
	}
	return volumes
}

// NoImageVolumes is the value of ImageVolumesLabel for an image without a VOLUME.
const NoImageVolumes = "none"

// UnknownImageVolumes is the last path in ImageVolumesLabel if the image could not be inspected. The other paths are
// those of the previous image.
const UnknownImageVolumes = "/?"

// ImageWasInspected reports whether the labels of a deployed service list every VOLUME of its image.
func ImageWasInspected(labels map[string]string) bool {
	return labels[ImageVolumesLabel] != "" && !strings.HasSuffix(labels[ImageVolumesLabel], UnknownImageVolumes)
}

// addImageVolumes adds an anonymous volume for each VOLUME of the image that the file does not mount.
func (s *service) addImageVolumes() {
	label := s.Deployed[s.ID].Labels[ImageVolumesLabel]
	if targets, inspected := s.ImageVolumes[s.ID]; inspected {
		var escaped []string
		for _, target := range targets {
			escaped = append(escaped, strings.ReplaceAll(path.Join("/", target), ",", "%2C"))
		}
		label = cmp.Or(strings.Join(escaped, ","), NoImageVolumes)
	}
	stored := label
	if deployed := s.Deployed[s.ID].Labels; s.Undisturbed[s.ID] && !ImageWasInspected(deployed) {
		stored = deployed[ImageVolumesLabel] // a new label would restart the service
	}
	if stored != "" {
		s.labels[ImageVolumesLabel] = stored
	}
	for _, target := range SplitLabel(strings.TrimPrefix(label, NoImageVolumes)) {
		target = path.Join("/", strings.ReplaceAll(target, "%2C", ","))
		mounted, _ := s.Storage.VolumeMountedAt(s.ID, target)
		covered := slices.ContainsFunc(s.mountPoints(), func(other string) bool {
			// The outer volume has the data.
			return other == target || mounted == nil && within(target, other) && !s.hasAnonymousInDocker(target)
		})
		switch reason := s.whyStateless(); {
		case covered || reservedTarget(target) || target == UnknownImageVolumes:
		case mounted == nil && reason != "":
			s.warnOfTemporary(target, reason)
		case mounted == nil && s.Undisturbed[s.ID]:
			s.warnOfDeferred(target)
			s.warnOfPinning(target)
		default:
			if mounted == nil {
				s.NewlyStored = append(s.NewlyStored, target)
				s.warnOfPinning(target)
			}
			s.mounts = append(s.mounts, mount{target: target})
		}
	}
}

// mountPoints returns the paths of all volumes and temporary file systems of the service.
func (s *service) mountPoints() (targets []string) {
	for _, m := range s.mounts {
		targets = append(targets, m.target)
	}
	for _, v := range s.extraVolumes() {
		targets = append(targets, path.Clean(fmt.Sprint(v["containerPath"])))
	}
	specs := slices.Clone(s.config.Tmpfs)
	for _, p := range s.docker.Parameters {
		if p.Key == "tmpfs" {
			specs = append(specs, p.Value)
		}
	}
	for _, spec := range specs {
		target, _, _ := strings.Cut(spec, ":")
		targets = append(targets, path.Clean(target))
	}
	return targets
}
