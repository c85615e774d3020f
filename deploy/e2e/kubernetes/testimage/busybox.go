package testimage

import (
	v1 "github.com/google/go-containerregistry/pkg/v1"

	"muster/cmd/muster/kubernetes/nodeimage/rootfs"
)

// WriteBusybox writes an archive of a BusyBox image, for `muster image push` or `ctr images import`. The image also
// contains the given local binaries, in /bin.
func WriteBusybox(file, imageName string, binaries ...string) error {
	l := rootfs.NewBase("")
	l.AddBusybox()
	l.AddBinaries("/bin", binaries...)
	return writeArchive(file, imageName, v1.Config{Cmd: []string{"sh"}}, l)
}
