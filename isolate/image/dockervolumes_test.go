package image

import (
	"path"
	"testing"

	"muster/offers/mesos"
)

func FuzzDockerVolumes(f *testing.F) {
	for _, text := range []string{"/a:/b:ro,Z", "data:/b", "/b", "type=bind,src=/a,dst=/b,readonly", "type=tmpfs,target=/b,tmpfs-size=1m", "a=,,=:::"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		for name, set := range map[string]func(*options, string) error{"volume": (*options).setVolume, "mount": (*options).setMount} {
			o := &options{container: &mesos.ContainerInfo{}}
			err := set(o, text)
			asked := len(o.container.Volumes) + len(o.writable)
			if (err == nil) != (asked == 1) {
				t.Errorf("%s=%q produced %d volumes, %v", name, text, asked, err)
			}
			for _, v := range o.container.Volumes {
				if !path.IsAbs(v.GetContainerPath()) || v.GetHostPath() == "" && v.GetSource().GetDockerVolume().GetName() == "" {
					t.Errorf("%s=%q: %v", name, text, v)
				}
			}
		}
	})
}
