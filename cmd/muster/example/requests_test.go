package example

import (
	"cmp"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

// Together with Kubernetes, which gets 0.9 CPUs and 1.5 GiB, they must fit in half of three nodes with 2 CPUs and 4 GiB.
func TestIdleExamplesLeaveRoomForWork(t *testing.T) {
	type service struct{ Instances, CPUs, Mem float64 }
	var cpus, mem float64
	for _, e := range catalog {
		files, err := variant{example: e, group: sampleGroup, image: e.Image}.files()
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range files {
			if !strings.HasPrefix(f.path, "services/") {
				continue
			}
			all := make([]service, 1)
			if yaml.Unmarshal(f.data, &all[0]) != nil {
				if err := yaml.Unmarshal(f.data, &all); err != nil {
					t.Fatal(err)
				}
			}
			for _, s := range all {
				cpus, mem = cpus+cmp.Or(s.Instances, 1)*s.CPUs, mem+cmp.Or(s.Instances, 1)*s.Mem
			}
		}
	}
	if t.Logf("%.1f CPUs and %v MiB", cpus, mem); cpus == 0 || cpus > 2.101 || mem > 4608 {
		t.Error("want at most 2.1 CPUs and 4608 MiB")
	}
}
