package machine

import (
	"strings"
	"testing"

	"muster/offers/mesos"
)

func TestResourcesAreDetectedUnlessNamed(t *testing.T) {
	dir := t.TempDir()
	set, err := Resources("cpus:7;gpus:1;mem(prod):100", dir, 0)
	if err != nil {
		t.Fatal(err)
	}
	if set.Scalar("cpus") != 7000 || set.Scalar("gpus") != 1000 || set.Scalar("mem") != 100_000 || set.Scalar("disk") <= 0 {
		t.Errorf("resources = %v, want 7 CPUs, 1 GPU, 100 MB of memory and some disk", set)
	}
	if ports := set.Ranges("ports"); len(ports) != 1 || ports[0].Begin != 31000 || ports[0].End != 32000 {
		t.Errorf("ports = %v, want 31000-32000", ports)
	}
	all, err := Resources("", dir, 0)
	if err != nil || all.Scalar("cpus") < 1000 || all.Scalar("mem") <= 0 {
		t.Errorf("detected resources = %v, %v; want at least 1 CPU and some memory", all, err)
	}
	if bound, err := Resources("", dir, 3); err != nil || bound.Scalar("cpus") != 3000 {
		t.Errorf("Resources() with a limit of three CPUs = %v, %v; want cpus:3", bound, err)
	}
	none, err := Resources("cpus:1;mem:10;disk:0;ports:[1-2]", dir, 0)
	if err != nil || none.Scalar("disk") != 0 {
		t.Errorf("resources = %v, %v; want no disk", none, err)
	}
	if _, err := Resources("cpus:x", dir, 0); err == nil {
		t.Error("Resources(\"cpus:x\") succeeded, want an error")
	}
}

func TestLeaveToSystem(t *testing.T) {
	for _, c := range []struct{ total, kept, want uint64 }{{1500, 1024, 750}, {2048, 1024, 1024}, {8192, 1024, 7168}} {
		if got := leaveToSystem(c.total, c.kept); got != c.want {
			t.Errorf("leaveToSystem(%d, %d) is %d, want %d", c.total, c.kept, got, c.want)
		}
	}
}

func TestAttributes(t *testing.T) {
	as, err := Attributes("rack:abc; level:10;ports:[1-9,20-30];kinds:{a,b};url:http://x:1")
	if err != nil {
		t.Fatal(err)
	}
	want := []mesos.Value_Type{mesos.Value_TEXT, mesos.Value_SCALAR, mesos.Value_RANGES, mesos.Value_SET, mesos.Value_TEXT}
	if len(as) != len(want) {
		t.Fatalf("parsed attributes %v, want %d of them", as, len(want))
	}
	for i, a := range as {
		if a.GetType() != want[i] {
			t.Errorf("attribute %s has type %v, want %v", a.GetName(), a.GetType(), want[i])
		}
	}
	if as[2].GetRanges().GetRange()[1].GetEnd() != 30 || strings.Join(as[3].GetSet().GetItem(), "+") != "a+b" || as[4].GetText().GetValue() != "http://x:1" {
		t.Errorf("parsed attributes %v, want a range that ends at 30, the set {a,b} and the text http://x:1", as)
	}
	one, err := Attributes(`[{"name":"rack","type":"TEXT","text":{"value":"a"}}]`)
	if err != nil || len(one) != 1 || one[0].GetText().GetValue() != "a" {
		t.Errorf("attributes parsed from JSON = %v, %v; want one text attribute with the value \"a\"", one, err)
	}
	for _, bad := range []string{"rack", "rack:", ":a", "r:[1-]", "r:[1-2", "s:{a", `[{"name":"x"}]`, "[1"} {
		if _, err := Attributes(bad); err == nil {
			t.Errorf("invalid attributes %q were accepted", bad)
		}
	}
}
