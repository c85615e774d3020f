package kubernetes

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"muster/cmd/muster/kubernetes/nodeimage"
	"muster/node/frameworks/kubernetes/spec"
)

// runWithoutCache runs a command against a node that has one response. Without a cache, nothing is downloaded.
func runWithoutCache(t *testing.T, c *cobra.Command, response any, flags ...string) (notes string, err error) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	t.Setenv("XDG_CACHE_HOME", "")
	t.Setenv("HOME", "")
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if err := json.NewEncoder(w).Encode(response); err != nil {
			t.Error(err)
		}
	}))
	defer node.Close()
	var out strings.Builder
	c.SetOut(io.Discard)
	c.SetErr(&out)
	c.SetArgs(append(flags, "--api", node.URL))
	err = c.ExecuteContext(t.Context())
	return out.String(), err
}

func TestImageKeepsTheEarlierDefaultForExistingClusters(t *testing.T) {
	cluster := func(image, version string) spec.Status {
		return spec.Status{Cluster: spec.Cluster{Image: image}, Version: version}
	}
	for _, test := range []struct {
		clusters []spec.Status
		flags    []string
		earlier  bool
	}{
		{nil, nil, false},
		{[]spec.Status{cluster("k:v1.37.3-a", ""), cluster("k:custom", "v1.36.1")}, nil, false},
		{[]spec.Status{cluster("k:v1.37.3-a", ""), cluster("k:v1.34.3-a", "")}, nil, true},
		{[]spec.Status{cluster("k:custom", "")}, nil, true},
		{[]spec.Status{cluster("k:v1.34.3-a", "")}, []string{"--version=1.35.0"}, false},
	} {
		notes, err := runWithoutCache(t, imageCommand(), spec.List{Clusters: test.clusters}, test.flags...)
		if strings.Contains(notes, "Building Kubernetes "+nodeimage.EarlierDefault) != test.earlier {
			t.Errorf("%+v: got %q, %v", test, notes, err)
		}
	}
}

func TestUpgradeRejectsASkippedVersionBeforeTheDownload(t *testing.T) {
	st := spec.Status{Cluster: spec.Default()}
	st.Cluster.Image, st.Cluster.NodeImage = "k:v1.34.3-a", "k:v1.34.3-a"
	_, err := runWithoutCache(t, upgradeCommand(), st, "--version=1.37.3")
	if err == nil || !strings.Contains(err.Error(), "starting with --version 1.35.") {
		t.Errorf("got %v", err)
	}
}
