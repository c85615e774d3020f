package marathon

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"muster/node/frameworks/services/mover"
	"muster/offers/acl"
)

// limitedAPI returns an API whose caller is a deployer in /shop. An admin has created services in /shop and /bank.
func limitedAPI(t *testing.T) (api *API, bankDeployment string) {
	api = newAPI(t)
	bankDeployment = field(t, expect(t, api, []exchange{
		{"POST /v2/pods", idlePod("/bank/pod"), 201, ""},
		{"PUT /v2/apps/shop/privileged", `{"cmd":"x"}`, 201, ""},
		{"PUT /v2/apps/shopping/bank", `{"cmd":"x"}`, 201, ""},
		{"PUT /v2/apps/bank/web", `{"cmd":"x","portDefinitions":[{"port":0}],"expose":[{"host":"b.example"}]}`, 201, ""},
	}...), "deploymentId")
	api.info.Volumes = &mover.Worker{} // never reached
	api.info.ACLs = fakeACLs{grant: acl.Grant{Role: acl.Deployer, Group: "/shop"}}
	return api, bankDeployment
}

func TestLimitedUserSeesOnlyItsGroup(t *testing.T) {
	api, _ := limitedAPI(t)
	for _, path := range []string{
		"/v2/apps?pods=true", "/v2/apps/*", "/v2/pods", "/v2/pods::status", "/v2/pods/::status", "/v2/tasks",
		"/v2/deployments", "/v2/queue", "/v2/volumes", "/v2/groups", "/v2/groups/apps", "/v2/groups/shop",
		"/muster/v1/browse/services",
	} {
		w := httptest.NewRecorder()
		api.ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, nil))
		if strings.Contains(w.Body.String(), "bank") {
			t.Errorf("%s shows another group: %s", path, w.Body)
		}
	}
	expect(t, api, []exchange{
		{"GET /v2/apps", "", 200, "/shop/privileged"},
		{"GET /v2/apps/bank/web", "", 403, "limited to group /shop"},
		{"GET /v2/apps/bank/web/versions", "", 403, ""},
		{"GET /v2/pods/bank/pod::versions", "", 403, ""},
		{"GET /v2/groups/bank", "", 403, ""},
		{"GET /muster/v1/browse/service?id=/bank/web", "", 403, ""},
		{"GET /muster/v1/browse/instances?service=/bank/web", "", 403, ""},
	}...)
}

func TestLimitedUserChangesOnlyItsGroup(t *testing.T) {
	api, deployment := limitedAPI(t)
	expect(t, api, []exchange{
		{"PUT /v2/apps", `[{"id":"/shop/a/web","cmd":"x","user":"nobody"}]`, 200, ""},
		{"PUT /v2/groups/shop/b", `{"apps":[{"id":"web","container":{"docker":{"image":"x"}}}]}`, 200, ""},
		{"PUT /v2/apps/shop/privileged?force=true", `{"instances":2}`, 200, ""},
		{"POST /v2/apps/shop/privileged/restart?force=true", "", 200, ""},
		{"PUT /v2/apps/shop/privileged?force=true", `{"cmd":"y"}`, 403, "node's file system"},
		{"PUT /v2/apps", `[{"id":"/shop/../x","cmd":"x","user":"nobody"}]`, 403, ""},
		{"POST /v2/apps", `{"id":"/shopping/x","cmd":"x","user":"nobody"}`, 403, ""},
		{"DELETE /v2/apps?id=/bank/web", "", 404, ""},
		{"DELETE /v2/groups/bank?force=true", "", 403, ""},
		{"DELETE /v2/groups?force=true", "", 403, ""},
		{"POST /v2/groups", `{"id":"/other"}`, 403, ""},
		{"DELETE /v2/deployments/" + deployment, "", 403, ""},
		{"DELETE /v2/queue/bank/web/delay", "", 403, ""},
		{"POST /v2/backups", `{"serviceId":"/bank/web","download":true}`, 403, ""},
		{"POST /v2/backups", `{"serviceId":"/shop/a/web","to":"/etc"}`, 403, "must be in S3"},
		{"GET /v2/backups/stored?service=/bank/web", "", 403, ""},
		{"GET /v2/backups/stored?service=/shop/a/web&from=/backups", "", 403, "must be in S3"},
		{"POST /v2/backups/verify", `{"serviceId":"/shop/a/web","from":"/backups/a.tar.zst"}`, 403, "must be in S3"},
		{"POST /v2/group-volumes/restore?group=/shop&name=v&generation=0&keySecret=/bank/key", "", 403, "a key of that group"},
		{"POST /v2/moves", `{"kind":"restore","serviceId":"/shop/a/web","from":"s3://b/x","secret":"/bank/s3"}`, 403, "in S3"},
		{"POST /v2/moves", `{"kind":"restore","serviceId":"/shop/a/web","from":"s3://b/x","secret":"/shop/a/../../s3"}`, 403, "in S3"},
		{"POST /v2/moves", `{"kind":"restore","serviceId":"/shop/a/web","from":"s3://b/x","secret":"/shop/a/..s3"}`, 422, "no persistent"},
		{"POST /v2/moves", `{"kind":"restore","serviceId":"/shop/privileged","upload":"x"}`, 403, "node's file system"},
		{"POST /v2/moves", `{"kind":"recovery","serviceId":"/bank/web"}`, 403, "limited to group /shop"},
		{"DELETE /v2/groups/shop?force=true", "", 200, ""},
		{"POST /v2/apps?force=true", `{"id":"/shop/new","cmd":"x","user":"nobody"}`, 201, ""},
	}...)
}

func TestLimitedUserCannotEscalate(t *testing.T) {
	api, _ := limitedAPI(t)
	const image, plain = `"container":{"docker":{"image":"x"`, `"cmd":"x","user":"nobody",`
	const port = plain + `"portDefinitions":[{"port":0}],`
	for fields, want := range map[string]string{
		`"cmd":"x"`:                    "node's file system",
		`"cmd":"x","user":"nobody:0"`:  "node's file system",
		image + `,"privileged":true}}`: "container.docker.privileged",
		image + `,"parameters":[{"key":"seccomp","value":"unconfined"}]}}`:         "seccomp",
		image + `,"parameters":[{"key":"volume","value":"/:/host"}]}}`:             "parameters",
		image + `},"volumes":[{"containerPath":"/h","hostPath":"/","mode":"RO"}]}`: "hostPath",
		image + `},"linuxInfo":{"seccomp":{"unconfined":true}},"type":"MESOS"}`:    "seccomp",
		plain + `"initSteps":[{"name":"a","cmd":"x","user":"root"}]`:               "initSteps.user",
		plain + `"fetch":[{"uri":"/etc/shadow"}]`:                                  "fetch",
		plain + `"role":"bank"`: "role",
		plain + `"env":{"A":{"secret":"s"}},"secrets":{"s":{"source":"/bank/pw"}}`: "secrets.s.source",
		plain + `"env":{"A":{"secret":"s"}},"secrets":{"s":{"source":"on-node"}}`:  "secrets.s.source",
		plain + `"portDefinitions":[{"port":0,"labels":{"VIP_0":"/bank/web:80"}}]`: "VIP",
		port + `"expose":[{"host":"b.example","path":"/login"}]`:                   "used outside",
		port + `"expose":[{"listen":22}]`:                                          "system port",
		port + `"publish":[{"port":8080,"nodes":"all"}]`:                           "publish.nodes",
		port + `"publish":[{"port":5050}]`:                                         "system port",
	} {
		expect(t, api, exchange{"PUT /v2/apps/shop/x", "{" + fields + "}", 403, want})
	}
	expect(t, api, exchange{"POST /v2/pods", idlePod("/shop/pod"), 403, "containers.user"})
}

func TestLimitedUserMayUseDefaultRoleOfPersistentVolumes(t *testing.T) {
	api, _ := limitedAPI(t)
	const plain = `{"cmd":"x","user":"nobody",`
	const volume = `"container":{"volumes":[{"containerPath":"data","mode":"RW","persistent":{"size":1}}]}}`
	expect(t, api, []exchange{
		{"PUT /v2/apps/shop/db", plain + `"role":"bank",` + volume, 403, "role"},
		{"PUT /v2/apps/shop/db", plain + `"role":"services"}`, 403, "role"},
		{"PUT /v2/apps/shop/db", plain + volume, 201, ""},
	}...)
}

func TestErrorsDoNotDescribeOtherGroups(t *testing.T) {
	api, _ := limitedAPI(t)
	expect(t, api, []exchange{
		{"PUT /v2/apps", `[{"id":"/bank/web","portDefinitions":[]}]`, 403, ""},
		{"PATCH /v2/apps", `[{"id":"/bank/missing"}]`, 403, ""},
		{"POST /v2/apps", `{"id":"/bank/web","cmd":"x"}`, 403, ""},
		{"POST /v2/pods", idlePod("/bank/pod"), 403, ""},
		{"POST /v2/groups", `{"id":"/bank"}`, 403, ""},
		{"DELETE /v2/groups/missing", "", 403, ""},
		{"PUT /v2/groups", `{"groups":[]}`, 403, "all groups that the request changes"},
	}...)
}

func TestLimitedUserCannotJoinTheVIPOfAnotherGroup(t *testing.T) {
	api := newAPI(t)
	withVIP := func(label string) string {
		return `{"cmd":"x","user":"nobody","portDefinitions":[{"port":0,"labels":{"VIP_0":"` + label + `"}}]}`
	}
	expect(t, api, []exchange{
		{"PUT /v2/apps/shop12/pay", withVIP("/shop12/pay:80"), 201, ""},
		{"PUT /v2/apps/shop1/stored", withVIP("/shop1/2pay:80"), 201, ""},
	}...)
	api.info.ACLs = fakeACLs{grant: acl.Grant{Role: acl.Deployer, Group: "/shop1"}}
	expect(t, api, []exchange{
		{"PUT /v2/apps/shop1/a", withVIP("/shop1/2PAY:81"), 403, "used outside group"},
		{"PUT /v2/apps/shop1/a", withVIP("/shop1/pay:80"), 201, ""},
		{"PUT /v2/apps/shop1/b", withVIP("/shop1/pay:80"), 201, ""},
		{"PUT /v2/apps/shop1/stored?force=true", `{"cmd":"y"}`, 200, ""},
	}...)
}

func TestLimitedUserScalesAParentThatHasOnlyItsServices(t *testing.T) {
	api := newAPI(t)
	expect(t, api, []exchange{
		{"PUT /v2/apps/prod/shop/web", `{"cmd":"x"}`, 201, ""},
		{"PUT /v2/apps/bank/web", `{"cmd":"x"}`, 201, ""},
	}...)
	api.info.ACLs = fakeACLs{grant: acl.Grant{Role: acl.Deployer, Group: "/prod/shop"}}
	expect(t, api, []exchange{
		{"PUT /v2/groups/prod?force=true", `{"scaleBy":2}`, 200, ""},
		{"PUT /v2/groups?force=true", `{"scaleBy":1e30}`, 403, ""},
	}...)
}

func TestLimitedUserCannotRestoreVolumesThatRollbackWouldGiveToPrivilegedTasks(t *testing.T) {
	api, _ := limitedAPI(t)
	expect(t, api, []exchange{
		{"PUT /v2/apps/shop/privileged?force=true&undoAfterSeconds=600", `{"user":"nobody"}`, 200, ""},
		{"POST /v2/moves", `{"kind":"restore","serviceId":"/shop/privileged","upload":"x"}`, 403, "node's file system"},
		{"POST /v2/moves", `{"kind":"recovery","serviceId":"/bank/web"}`, 403, "limited to group /shop"},
	}...)
}
