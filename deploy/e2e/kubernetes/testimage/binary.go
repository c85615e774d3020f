package testimage

import (
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"muster/cmd/muster/kubernetes/nodeimage/rootfs"
)

// WriteBinary writes an archive of an image whose entry point is a local binary.
func WriteBinary(file, imageName, binary string) error {
	l := rootfs.NewBase("")
	l.AddBinary("/entrypoint", binary)
	return writeArchive(file, imageName, v1.Config{Entrypoint: []string{"/entrypoint"}}, l)
}

func writeArchive(file, imageName string, config v1.Config, l *rootfs.Layer) error {
	tag, err := name.NewTag(imageName)
	if err != nil {
		return err
	}
	img, err := rootfs.Image(config, l)
	if err != nil {
		return err
	}
	return tarball.WriteToFile(file, tag, img)
}
