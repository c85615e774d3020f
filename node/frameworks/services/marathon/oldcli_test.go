package marathon

import (
	"testing"

	"muster/node/frameworks/placement/placementtest"
)

func TestOldCLICannotRecreateACurrentComposeProject(t *testing.T) {
	const (
		put     = "PUT /v2/apps?force=true&partialUpdate=false"
		start   = `[{"id":"/shop/web","cmd":"true","instances":0,"labels":{"muster.compose.project":"shop"`
		old     = start + `}}]`
		current = start + `,"muster.compose.edition":"2"}}]`
	)
	api, _ := startAPIWithPolicy(t, nil, placementtest.Policy(&placementtest.Cluster{}))
	expect(t, api, []exchange{
		{put, old, 200, ""},
		{put, old, 200, ""},
		{put, current, 200, ""},
		{put, current, 200, ""},
		{put, old, 422, "replace this CLI"},
	}...)
}
