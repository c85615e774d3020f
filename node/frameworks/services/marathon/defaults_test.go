package marathon

import (
	"strings"
	"testing"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/placement/placementtest"
	"muster/offers/acl"
	"muster/offers/tenant"
)

const deployFiles = "PUT /v2/apps?partialUpdate=false&force=true"

// teamAPI returns an API whose caller is a deployer in /shop, which has a quota.
func teamAPI(t *testing.T) *API {
	groups := tenant.Groups{
		"/shop": {ID: "/shop", Quota: tenant.Quota{"cpus": 2, "mem": 65536}, Allow: []tenant.Allowance{tenant.NoImage}},
	}
	api, _ := startAPIWithPolicy(t, nil, placementtest.Policy(&placementtest.Cluster{
		Tenants: func() tenant.Directory { return tenant.NewDirectory(groups, nil) },
		LookupPushed: func(name string) placement.PushedImage {
			return placement.PushedImage{Digest: "one", ShortName: name == "shop/web:1"}
		},
	}))
	api.info.ACLs = fakeACLs{grant: acl.Grant{Role: acl.Deployer, Group: "/shop"}}
	return api
}

func teamApp(name, image, fields string) string {
	return `{"id":"/shop/` + name + `","cpus":0.1,"container":{"docker":{"image":"` + image + `"}}` + fields + `}`
}

func TestDeployerGetsTheDefaultsOfItsGroup(t *testing.T) {
	const unlimited = `,"resourceLimits":{"cpus":"unlimited","mem":"unlimited"}`
	const port = `,"portDefinitions":[{"name":"http","port":80}]`
	for _, c := range []struct {
		image, fields string
		code          int
		want          string
	}{
		{"web:1", "", 200, `"shop/web:1"`},
		{"redis:7", "", 200, `"redis:7"`}, // shop/redis:7 was pushed under its full name
		{"x", unlimited, 200, unlimited},  // the tasks get the default limits
		{"x", port + `,"requirePorts":true`, 200, `"containerPort":80`},
		{"x", port + `,"requirePorts":true`, 200, `"PORT_HTTP":"80"`},
		{"x", port, 403, "the host network"},
		{"x", port + `,"requirePorts":true,"networks":[{"mode":"host"}]`, 403, "the host network"},
		{"x", `,"configs":{"a":{"source":"a"},"b":{"source":"b"}}`, 422, "muster config set /shop/b"},
		{"x", `,"configs":{"a":{"source":"/bank/a"}}`, 403, "outside the group"},
	} {
		body := "[" + teamApp("a", c.image, c.fields) + "]"
		expect(t, teamAPI(t), exchange{deployFiles + "&dryRun=true&embed=changes", body, c.code, c.want})
	}
}

func TestShortImageNameDoesNotReachAnAdminsService(t *testing.T) {
	api := teamAPI(t)
	deployer := api.info.ACLs
	api.info.ACLs = nil
	file := "[" + teamApp("a", "web:1", `,"networks":[{"mode":"host"}]`) + "]"
	expect(t, api, exchange{deployFiles, file, 200, ""})

	api.info.ACLs = deployer
	expect(t, api, []exchange{
		{deployFiles, file, 403, "the host network"},
		{"PUT /v2/apps/shop/a?force=true", `{"instances":2}`, 200, ""},
		{"POST /v2/apps/shop/a/restart?force=true", "", 200, ""},
		{"GET /v2/apps/shop/a", "", 200, `"image":"web:1"`},
	}...)
}

func TestWarningNamesTheImagePushedUnderItsFullName(t *testing.T) {
	for image, want := range map[string]bool{"redis:7": true, "shop/redis:7": false, "web:1": false} {
		response := send(teamAPI(t), deployFiles, "["+teamApp("a", image, "")+"]")
		warnings := strings.Join(response.Header().Values("Warning"), "\n")
		if strings.Contains(warnings, "your group's shop/") != want {
			t.Errorf("%s: got the warnings %q, want one about the image: %t", image, warnings, want)
		}
	}
}

func TestDefaultLimitsAreAnnouncedOnce(t *testing.T) {
	api := teamAPI(t)
	file := "[" + teamApp("a", "x", `,"resourceLimits":{"cpus":"unlimited","mem":"unlimited"}`) + "]"
	for _, want := range []bool{true, false} {
		warnings := strings.Join(send(api, deployFiles, file).Header().Values("Warning"), "\n")
		if strings.Contains(warnings, "limited to 0.5 CPUs and 1024 MiB") != want {
			t.Errorf("got the warnings %q, want one about the limits: %t", warnings, want)
		}
	}
}

func TestEditorAcceptsShortID(t *testing.T) {
	api := teamAPI(t)
	const file = "{id: web, allowFrom: [api], container: {docker: {image: x}}}"
	send(api, deployFiles, file, "Content-Type", "application/yaml")
	expect(t, api, exchange{"GET /v2/apps/shop/web", "", 200, `"allowFrom":["/shop/api"]`})
}

func TestOneResponseHasTheErrorsOfAllServices(t *testing.T) {
	body := expect(t, teamAPI(t), exchange{deployFiles, "[" +
		teamApp("a", "x", `,"instances":-1,"publish":[{"port":80}]`) + "," +
		teamApp("b", "x", `,"mem":"much"`) + "," +
		teamApp("c", "x", `,"networks":[{"mode":"host"}],"configs":{"a":{"source":"a"},"b":{"source":"/bank/b"}}`) +
		"]", 422, ""})
	if strings.Contains(body, "/bank/b does not exist") {
		t.Errorf("the response describes another group: %s", body)
	}
	for _, want := range []string{
		"/instances", "the system port 80", "/shop/b: got", "the host network", "/shop/a does not exist",
	} {
		if !strings.Contains(body, want) {
			t.Errorf("%q is missing from %s", want, body)
		}
	}
}

func TestServiceWithVolumesKeepsItsUserWithoutAnImage(t *testing.T) {
	const volumes = `"volumes":[{"containerPath":"data","persistent":{"size":1}}]`
	for fields, code := range map[string]int{`"type":"MESOS"`: 200, volumes: 403} {
		expect(t, teamAPI(t), []exchange{
			{deployFiles, `[{"id":"/shop/a","container":{"docker":{"image":"x"},` + fields + `}}]`, 200, ""},
			{deployFiles, `[{"id":"/shop/a","cmd":"x","container":{` + fields + `}}]`, code, ""},
		}...)
	}
}

func TestPortMappingsWithoutNetworksAreNotDropped(t *testing.T) {
	const mapped = `"container":{"docker":{"image":"x"},"portMappings":[{"containerPort":80}]}`
	const deprecated = `"container":{"docker":{"image":"x","portMappings":[{"containerPort":80}]}}`
	const bridge = `"networks":[{"mode":"container/bridge"}]`
	api, _ := startAPIWithPolicy(t, nil, placementtest.Policy(&placementtest.Cluster{}))
	for _, e := range []exchange{
		{"POST /v2/apps", `{"id":"/a",` + mapped + `}`, 201, bridge},
		{"POST /v2/apps", `{"id":"/b","networks":[],` + deprecated + `}`, 201, `"containerPort":80`},
		{"POST /v2/apps", `{"id":"/c","portDefinitions":[{}],` + mapped + `}`, 422, "remove portDefinitions"},
		{"PUT /v2/apps/a?force=true", `{` + deprecated + `}`, 200, "deploymentId"},

		{"POST /v2/apps", `{"id":"/host","container":{"docker":{"image":"x"}}}`, 201, `"networks":[{"mode":"host"}]`},
		{deployFiles, `[{"id":"/host",` + mapped + `}]`, 422, "no effect in the host network"},
		{"PUT /v2/apps/host?force=true", `{` + mapped + `}`, 422, "no effect in the host network"},
		{deployFiles, `[{"id":"/host",` + bridge + `,` + mapped + `}]`, 200, "deploymentId"},
	} {
		expect(t, api, e)
	}
}
