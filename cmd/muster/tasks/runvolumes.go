package tasks

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"muster/cmd/muster/compose/translate"
	"muster/cmd/muster/imageclient"
	"muster/cmd/muster/output"
	"muster/node/frameworks/definition"
)

// chooseVolumes returns the volumes that store the VOLUME paths of the service's image.
func (d detachedRun) chooseVolumes() ([]definition.Volume, error) {
	var current []definition.Volume
	if d.deployed != nil && d.deployed.Container != nil {
		current = d.deployed.Container.Volumes
	}
	targets, err := d.imageVolumePaths(current)
	if err != nil {
		return nil, err
	}

	volumes := translate.ImageVolumeMounts(targets, current)
	var added []string
	for _, v := range volumes {
		if v.Persistent == nil && !isMounted(current, v.ContainerPath) {
			added = append(added, v.ContainerPath)
		}
	}
	if len(added) == 0 {
		return volumes, nil
	}
	if d.o.revocable {
		return nil, fmt.Errorf("--revocable cannot be combined with the image %s, whose VOLUME %s needs a persistent "+
			"volume: if its files are disposable, use a service file", d.o.image, added[0])
	}
	if err := d.checkFilesKept(added); err != nil {
		return nil, err
	}
	output.Notef(d.cmd, "%s stores the image's VOLUME %s in a persistent volume, so its instances stay on their nodes",
		d.id, strings.Join(added, ", "))
	return volumes, nil
}

// imageVolumePaths returns the VOLUME paths of --image. It fails if they are unknown, because a later pull could
// succeed, and the containers would then have no storage for them.
func (d detachedRun) imageVolumePaths(current []definition.Volume) ([]string, error) {
	if d.o.image == "" {
		return nil, nil
	}
	isNew := d.deployed == nil || d.deployed.Image() != d.o.image
	targets, err := d.inspect(d.o.image, isNew)
	if err == nil {
		return targets, nil
	}
	if isNew && imageclient.InspectionPermitted(err) {
		return nil, fmt.Errorf("no node could inspect --image %s, so nothing was deployed: %v; check the name and try "+
			"again, or upload the image with `muster image push`", d.o.image, err)
	}

	output.Notef(d.cmd, "warning: cannot check whether %s has a new VOLUME, which would get no storage: %v", d.o.image, err)
	return translate.ImageVolumeTargets(current), nil
}

// checkFilesKept fails if running instances have files in one of the VOLUME paths that are about to get storage. The
// update would delete those files.
func (d detachedRun) checkFilesKept(added []string) error {
	if d.running == 0 || d.deployed.Image() == "" {
		return nil
	}
	declared, err := d.inspect(d.deployed.Image(), false)
	for _, target := range added {
		if err != nil || slices.ContainsFunc(declared, func(p string) bool { return path.Join("/", p) == target }) {
			return fmt.Errorf("the update would delete the files in the image's VOLUME %s, because the running instances "+
				"of %s have no volume there: copy them out with `muster task cp`, run `muster service scale %[2]s 0`, "+
				"and repeat this command", target, d.id)
		}
	}
	return nil
}

// inspect returns the VOLUME paths of an image. It prefers the nodes that may run the service.
func (d detachedRun) inspect(image string, resolveTag bool) ([]string, error) {
	r := imageclient.InspectRequest{Image: image, Resolve: resolveTag}
	for _, n := range d.eligible[:min(len(d.eligible), imageclient.MaxInspectors-1)] {
		r.Peers = append(r.Peers, string(n.Peer))
	}
	r.Preferred = max(len(r.Peers), 1)
	r.Peers = append(r.Peers, "")

	found, _, err := imageclient.Inspect(d.cmd.Context(), d.nodes, r)
	return found.Volumes, err
}

func isMounted(volumes []definition.Volume, target string) bool {
	return slices.ContainsFunc(volumes, func(v definition.Volume) bool { return v.ContainerPath == target })
}
