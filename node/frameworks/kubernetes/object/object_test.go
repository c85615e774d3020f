package object

import (
	"encoding/json"
	"math"
	"slices"
	"testing"
)

func podWith(t *testing.T, spec string) (p Pod) {
	t.Helper()
	if err := json.Unmarshal([]byte(`{"metadata":{"namespace":"ns","name":"p"},"spec":{`+spec+`}}`), &p); err != nil {
		t.Fatal(err)
	}
	return p
}

func TestQuantityParsesEveryNotation(t *testing.T) {
	for text, milli := range map[string]int64{
		"0": 0, "1": 1000, "0.1": 100, "250m": 250, "1500u": 2, "2k": 2e6, "1Ki": 1_024_000, "1.5Mi": 1_572_864_000,
		"12e3": 12e6, "1E3": 1e6, "1E": maxQuantity, "1e999": maxQuantity, "-1": 0,
	} {
		var q Quantity
		if err := q.UnmarshalText([]byte(text)); err != nil || q.Milli() != milli {
			t.Errorf("%s: got %d, %v, want %d", text, q.Milli(), err, milli)
		}
	}
	for _, text := range []string{"", "m", "1K", "1 Gi", "NaN"} {
		if new(Quantity).UnmarshalText([]byte(text)) == nil {
			t.Errorf("%q is accepted", text)
		}
	}
}

func FuzzQuantity(f *testing.F) {
	f.Add([]byte("1.5e3Gi"))
	f.Fuzz(func(t *testing.T, text []byte) {
		var q Quantity
		if q.UnmarshalText(text) == nil && (q.Milli() < 0 || q.Milli() > maxQuantity || q.MiB() < 0) {
			t.Errorf("%q is out of range: %v", text, q)
		}
	})
}

func TestEffectiveResourcesOfAPod(t *testing.T) {
	const (
		one     = `{"resources":{"requests":{"cpu":"1"},"limits":{"cpu":"2"}}}`
		three   = `{"resources":{"requests":{"cpu":"3"},"limits":{"cpu":"3"}}}`
		sidecar = `{"restartPolicy":"Always","resources":{"requests":{"cpu":"500m"},"limits":{"cpu":"500m"}}}`
		two     = `"containers":[` + one + `,` + one + `]`
	)
	for _, c := range []struct {
		name, spec     string
		request, limit float64
	}{
		{"containers", two, 2, 4},
		{"container without a limit", `"containers":[{},` + one + `]`, 1, math.Inf(1)},
		{"sidecar before an init container", two + `,"initContainers":[` + sidecar + `,` + three + `]`, 3.5, 4.5},
		{"sidecar after an init container", two + `,"initContainers":[` + three + `,` + sidecar + `]`, 3, 4.5},
		{"overhead", two + `,"overhead":{"cpu":"250m"}`, 2.25, 4.25},
		{"pod level", `"containers":[{}],"resources":{"requests":{"cpu":"5"},"limits":{"cpu":"6"}}`, 5, 6},
	} {
		p := podWith(t, c.spec)
		if request, limit := float64(p.Requests().CPU), float64(p.Limits().CPU); request != c.request || limit != c.limit {
			t.Errorf("%s: got request %v and limit %v, want %v and %v", c.name, request, limit, c.request, c.limit)
		}
	}
}

func TestClaimsIncludeEphemeralVolumes(t *testing.T) {
	p := podWith(t, `"volumes":[
		{"name":"a","persistentVolumeClaim":{"claimName":"c"}}, {"name":"b","ephemeral":{}}, {"name":"e","emptyDir":{}}]`)
	if got, want := p.Claims(), []string{"ns/c", "ns/p-b"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestImagesIncludeImageVolumes(t *testing.T) {
	p := podWith(t, `"containers":[{"image":"web"}],"volumes":[{"image":{"reference":"data"}},{"emptyDir":{}}]`)
	if got, want := p.Images(), []string{"web", "data"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestAllocatedRequestsIgnoreAPendingPodLevelResize(t *testing.T) {
	p := podWith(t, `"resources":{"requests":{"cpu":"64"}}`)
	err := json.Unmarshal([]byte(`{"allocatedResources":{"cpu":"1"}}`), &p.Status)
	if got := p.AllocatedRequests().CPU; err != nil || got != 1 {
		t.Errorf("got %v, %v, want 1", got, err)
	}
}

func TestSelectsAppliesNodeAffinity(t *testing.T) {
	labels := map[string]string{"zone": "a", "rack": "7", "arch": AnyValue}
	for terms, want := range map[string]bool{
		`{}`: false,
		`{"matchExpressions":[{"key":"zone","operator":"In","values":["a","b"]}]}`:  true,
		`{"matchExpressions":[{"key":"zone","operator":"NotIn","values":["a"]}]}`:   false,
		`{"matchExpressions":[{"key":"gpu","operator":"Exists"}]}`:                  false,
		`{},{"matchExpressions":[{"key":"gpu","operator":"DoesNotExist"}]}`:         true,
		`{"matchExpressions":[{"key":"rack","operator":"Gt","values":["6"]}]}`:      true,
		`{"matchExpressions":[{"key":"rack","operator":"Lt","values":["7"]}]}`:      false,
		`{"matchExpressions":[{"key":"arch","operator":"In","values":["arm64"]}]}`:  true,
		`{"matchFields":[{"key":"metadata.name","operator":"In","values":["n2"]}]}`: false,
	} {
		p := podWith(t, `"affinity":{"nodeAffinity":{"requiredDuringSchedulingIgnoredDuringExecution":{
			"nodeSelectorTerms":[`+terms+`]}}}`)
		if got := p.MatchesNode("n1", labels); got != want {
			t.Errorf("%s: got %v, want %v", terms, got, want)
		}
	}
}
