package format

import (
	"cmp"
	"errors"
	"io/fs"
	"runtime"
	"slices"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/layout"
)

func openLayout(dir, wanted string, architectures []string) (v1.Image, string, error) {
	index, err := layout.ImageIndexFromPath(dir)
	if err != nil {
		return nil, "", errors.New("not a Docker or OCI archive: it has no readable manifest.json or index.json")
	}
	top, err := index.IndexManifest()
	if err != nil {
		return nil, "", err
	}
	groups, names := groupPlatforms(top.Manifests)
	i, found, err := selectImage(names, wanted)
	if err != nil {
		return nil, "", err
	}
	all, err := listVariants(index, groups[i], maxIndexDepth)
	if err != nil {
		return nil, "", err
	}
	if len(all) == 0 {
		return nil, "", errors.New("the archive lacks the content of the image")
	}
	for _, a := range append(slices.Clip(architectures), runtime.GOARCH) {
		usable := slices.DeleteFunc(slices.Clone(all), func(v variant) bool { return !RunsOn(v.platform, a) })
		byRank := func(x, y variant) int { return platformRank(x.platform, a) - platformRank(y.platform, a) }
		if len(usable) > 0 {
			return slices.MinFunc(usable, byRank).image, found, nil
		}
	}
	return all[0].image, found, nil
}

// groupPlatforms groups the entries of an index that are platforms of one image. It also returns each group's names.
func groupPlatforms(entries []v1.Descriptor) (groups [][]v1.Descriptor, names [][]string) {
	nameOf := func(d v1.Descriptor) string {
		return cmp.Or(d.Annotations["io.containerd.image.name"], d.Annotations[RefAnnotation])
	}
	for _, d := range entries {
		i := slices.IndexFunc(groups, func(g []v1.Descriptor) bool {
			return nameOf(g[0]) == nameOf(d) && g[0].Platform != nil && d.Platform != nil && !d.Platform.Equals(*g[0].Platform)
		})
		if i < 0 {
			i, groups, names = len(groups), append(groups, nil), append(names, nil)
		}
		// Many tools store only the tag in RefAnnotation, which is not enough for a name.
		if groups[i] = append(groups[i], d); strings.ContainsAny(nameOf(d), ":/") {
			names[i] = []string{nameOf(d)}
		}
	}
	return groups, names
}

// variant is the image for one platform.
type variant struct {
	image    v1.Image
	platform *v1.Platform
}

const maxIndexDepth = 4

// listVariants skips the platforms without content, because `docker save` also lists those that it has not pulled.
func listVariants(index v1.ImageIndex, entries []v1.Descriptor, depth int) (all []variant, err error) {
	for _, d := range entries {
		more, err := readVariants(index, d, depth)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		all = append(all, more...)
	}
	return all, nil
}

func readVariants(index v1.ImageIndex, d v1.Descriptor, depth int) ([]variant, error) {
	if d.MediaType.IsIndex() && depth > 0 {
		inner, err := index.ImageIndex(d.Digest)
		if err != nil {
			return nil, err
		}
		list, err := inner.IndexManifest()
		if err != nil {
			return nil, err
		}
		return listVariants(inner, list.Manifests, depth-1)
	}
	if d.Platform != nil && d.Platform.OS == "unknown" { // an attestation
		return nil, nil
	}
	img, err := index.Image(d.Digest)
	if err != nil {
		return nil, err
	}
	config, err := img.ConfigFile()
	if err != nil {
		return nil, err
	}
	return []variant{{img, cmp.Or(d.Platform, config.Platform())}}, nil
}
