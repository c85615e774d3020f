package translate

import (
	"path"
	"slices"
	"strings"

	"muster/node/frameworks/definition"
)

// ImageVolumeMounts returns the volumes of a service outside a project that store the VOLUME paths of its image. They
// have the same layout as the anonymous volumes of a project's service. The argument deployed holds the service's
// current volumes. The result keeps their data, even for paths that are no longer mounted.
func ImageVolumeMounts(targets []string, deployed []definition.Volume) (mounts []definition.Volume) {
	var cleaned []string
	for _, target := range targets {
		cleaned = append(cleaned, path.Join("/", target))
	}
	slices.Sort(cleaned) // an outer path comes first

	for _, target := range slices.Compact(cleaned) {
		at := slices.IndexFunc(deployed, func(v definition.Volume) bool { return v.ContainerPath == target })
		covered := slices.ContainsFunc(mounts, func(v definition.Volume) bool { return within(target, v.ContainerPath) })
		if at >= 0 {
			mounts = append(mounts, deployed[at])
		} else if !covered && !reservedTarget(target) {
			mounts = append(mounts, definition.Volume{
				ContainerPath: target, Mode: "RW", Initialize: "image",
				HostPath: path.Join(PersistentPath, anonymousName(target)),
			})
		}
	}

	size := float64(len(ImageVolumeTargets(mounts)) * defaultVolumeSize)
	for _, v := range deployed {
		if v.Persistent != nil && v.ContainerPath == PersistentPath {
			size = max(size, v.Persistent.Size)
		}
	}
	return withPersistentVolume(mounts, size)
}

// ImageVolumeTargets returns the paths that are stored in the persistent volume. It is the inverse of ImageVolumeMounts.
func ImageVolumeTargets(volumes []definition.Volume) (targets []string) {
	for _, v := range volumes {
		if strings.HasPrefix(v.HostPath, PersistentPath+"/") {
			targets = append(targets, v.ContainerPath)
		}
	}
	return targets
}
