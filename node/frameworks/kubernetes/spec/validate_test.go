package spec

import (
	"encoding/json"
	"maps"
	"strings"
	"testing"
)

// definitions maps fields that differ from Default to the start of the expected error.
var definitions = map[string]string{
	`{}`: "",
	`{"members": 3, "registryMirrors": {"*": "http://mirror:5000", "a.example:443": "https://b/c"}}`: "",
	`{"name": "a.b"}`:                 `name: got "a.b"`,
	`{"name": "a-"}`:                  `name: got "a-"`,
	`{"role": "*"}`:                   `role: got "*"`,
	`{"role": "a b"}`:                 "role: ",
	`{"members": 2}`:                  "members: got 2",
	`{"minNodes": -1}`:                "minNodes: got -1",
	`{"nodeIdleSeconds": 1e30}`:       "nodeIdleSeconds: got 1e+30",
	`{"publishedPort": 65536}`:        "publishedPort: got 65536",
	`{"serviceCIDR": ""}`:             "serviceCIDR: ",
	`{"serviceCIDR": "10.96.0.1/16"}`: "serviceCIDR: ",
	`{"serviceCIDR": "fd00::/16"}`:    "serviceCIDR: ",

	`{"expose": ["none", "ingresses"]}`:           `expose: got "none"`,
	`{"registryMirrors": {"../x": "http://m"}}`:   `registryMirrors: got "../x"`,
	`{"registryMirrors": {"*": "mirror:5000"}}`:   `registryMirrors[*]: got "mirror:5000"`,
	`{"registryMirrors": {"*": "http://u:pw@m"}}`: `registryMirrors[*]: got "http://u:xxxxx@m"`,

	`{"nodeImage": "k:v1.34.3-a", "image": "k:v1.34.1-b"}`: "",
	`{"nodeImage": "k:v1.34.3-a", "image": "k:v1.35.0-b"}`: "",
	`{"nodeImage": "k:v1.34.3-a", "image": "k:custom"}`:    "",
	`{"nodeImage": "k:v1.34.3-a", "image": "k:v1.36.0-b"}`: "image: got Kubernetes 1.36",
	`{"nodeImage": "k:v1.34.3-a", "image": "k:v1.33.0-b"}`: "image: got Kubernetes 1.33",
}

func TestValidateNamesFieldAndValue(t *testing.T) {
	for fields, want := range definitions {
		c := Default()
		if err := json.Unmarshal([]byte(fields), &c); err != nil {
			t.Fatal(err)
		}
		if err := c.Validate(); (err == nil) != (want == "") || err != nil && !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", fields, err, want)
		}
	}
}

func FuzzValidate(f *testing.F) {
	for fields := range definitions {
		f.Add([]byte(fields))
	}
	f.Fuzz(func(t *testing.T, fields []byte) {
		if c := Default(); json.Unmarshal(fields, &c) == nil && c.Validate() == nil {
			if strings.Count(c.Group(), "/") != 2 || !c.ServiceRange().IsValid() {
				t.Errorf("accepted %+v", c)
			}
		}
	})
}

func TestChangeKeepsOtherFieldsAndMergesMirrors(t *testing.T) {
	old := Cluster{Image: "a", MinNodes: 2, RegistryMirrors: map[string]string{"kept": "1", "removed": "2"}}
	got := Change{MinNodes: new(0), RegistryMirrors: map[string]string{"removed": "", "added": "3"}}.Apply(old)
	want := map[string]string{"kept": "1", "added": "3"}
	if got.Image != "a" || got.MinNodes != 0 || !maps.Equal(got.RegistryMirrors, want) {
		t.Errorf("got %+v", got)
	}
	if old.RegistryMirrors["removed"] == "" {
		t.Error("Apply modified its argument")
	}
}
