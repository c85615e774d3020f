package image

import (
	"fmt"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"muster/isolate"
	"muster/isolate/image/format"
)

// dockerZstd is Docker's media type for zstd-compressed layers.
const dockerZstd = "application/vnd.docker.image.rootfs.diff.tar.zstd"

// readConfig reads and validates the image's manifest and configuration.
func (p *pull) readConfig(checkPlatform func(*v1.ConfigFile) error) (*v1.ConfigFile, error) {
	wrong := func(err error) error {
		return fmt.Errorf("%w: the image's manifest or configuration: %w", isolate.ErrStart, err)
	}
	manifest, err := p.source.Manifest()
	if err == nil {
		err = checkSizes(manifest)
	}
	if err != nil {
		return nil, wrong(err)
	}
	config, err := p.source.ConfigFile()
	if err != nil {
		return nil, wrong(err)
	}
	if err := checkPlatform(config); err != nil {
		return nil, err
	}
	if p.layers, err = p.source.Layers(); err != nil {
		return nil, wrong(err)
	}
	p.diffs = config.RootFS.DiffIDs
	if len(p.layers) != len(p.diffs) || len(p.layers) == 0 {
		return nil, wrong(fmt.Errorf("the image has %d layers, but its configuration lists %d",
			len(p.layers), len(p.diffs)))
	}
	const most = 128 // Docker's limit; overlayfs and its mount options allow little more
	if len(p.layers) > most {
		return nil, wrong(fmt.Errorf("the image has %d layers, more than %d", len(p.layers), most))
	}
	for n, l := range p.layers {
		kind, err := l.MediaType()
		if err != nil {
			return nil, wrong(err)
		}
		if kind != dockerZstd && (!kind.IsLayer() || !kind.IsDistributable()) {
			return nil, wrong(fmt.Errorf("layer %d has media type %s, which is not a container file system", n+1, kind))
		}
	}
	if p.source.remote {
		if p.blobs, err = format.BlobsOf(p.source, p.source.scope); err != nil {
			return nil, wrong(err)
		}
	}
	p.chains = chainIDs(p.diffs)
	return config, nil
}

// checkSizes rejects a manifest that declares implausible sizes. The sizes matter for two reasons: the image
// configuration is read into memory, and the check for free disk space relies on the declared layer sizes.
func checkSizes(m *v1.Manifest) error {
	const config, layer = 8 << 20, 1 << 50
	if n := m.Config.Size; n < 0 || n > config {
		return fmt.Errorf("the configuration is %d bytes, over the limit of %d", n, config)
	}
	for i, l := range m.Layers {
		if l.Size < 0 || l.Size > layer {
			return fmt.Errorf("layer %d has an invalid size of %d bytes", i+1, l.Size)
		}
	}
	return nil
}
