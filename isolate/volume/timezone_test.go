package volume

import (
	"bytes"
	"os"
	"testing"

	"muster/offers/mesos"
)

func TestOnlyTimezoneFilesCanBeRequested(t *testing.T) {
	prepare := func(path string) ([]byte, error) {
		sp := spec(t)
		sp.Container.Docker = &mesos.ContainerInfo_DockerInfo{
			Parameters: []*mesos.Parameter{{Key: new("timezone-file"), Value: &path}},
		}
		if err := step(t, "", "").Prepare(t.Context(), sp); err != nil || len(sp.Volumes) == 0 {
			return nil, err
		}
		if v := sp.Volumes[0]; v.Target != path || !v.ReadOnly {
			t.Errorf("got the mount %+v", v)
		}
		return sp.Volumes[0].Files.List[0].Data, nil
	}
	for path := range timezoneFiles {
		want, _ := os.ReadFile(path) // a machine without the file gets no mount
		if got, err := prepare(path); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%s: got %q, %v; want %q", path, got, err, want)
		}
	}
	_, err := prepare("/etc/hostname")
	expectRejected(t, err, "expected /etc/localtime")
}
