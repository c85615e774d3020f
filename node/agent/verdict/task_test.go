package verdict

import (
	"strings"
	"testing"

	"muster/isolate"
	"muster/offers/mesos"
	"muster/offers/resource"
)

func TestOOMKillNamesTheLimitThatWasHit(t *testing.T) {
	for _, c := range []struct {
		resources string
		peak      uint64
		want      string
	}{
		{"mem:900", 900, "Memory limit of 900 MB exceeded"},
		{"mem:900", 0, "Memory limit of 900 MB exceeded"},
		{"mem:900", 825, "The node or its cgroups_root ran out of memory"},
		{"mem{REV}:900", 900, "Memory limit of 900 MB exceeded"},
		{"mem{REV}:900", 220, "Preempted: the node ran out of memory"},
	} {
		set, err := resource.Parse(c.resources)
		if err != nil {
			t.Fatal(err)
		}
		v := FromExit(nil, &mesos.TaskInfo{Resources: set.Proto()}, false, isolate.Exit{OOM: true, Signal: 9, PeakMem: c.peak << 20})
		if !strings.HasPrefix(v.Message, c.want) {
			t.Errorf("%s with a peak of %d: got %q, want %q", c.resources, c.peak, v.Message, c.want)
		}
	}
}
