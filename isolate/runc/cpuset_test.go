package runc

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"muster/isolate"
	"muster/offers/mesos"
)

func TestContainerSelectsOnlyAmongNodeCPUs(t *testing.T) {
	d := &Driver{cfg: Config{CPUs: []int{1, 2, 3}}}
	for list, want := range map[string]string{"": "1,2,3", "3,2-3,2": "2,3", "0-1": "", "4": "", "x": ""} {
		docker := &mesos.ContainerInfo_DockerInfo{
			Parameters: []*mesos.Parameter{{Key: proto.String("cpuset-cpus"), Value: &list}},
		}
		got, err := d.selectCPUs(isolate.Spec{Container: &mesos.ContainerInfo{Docker: docker}})
		if got != want || (err != nil) != (want == "") {
			t.Errorf("%q: got %q, %v; want %q", list, got, err, want)
		}
	}
}
