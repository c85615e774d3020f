package marathon

import "testing"

func TestDryRunListsChangedDefinitions(t *testing.T) {
	const plan = "PUT /v2/apps?dryRun=true&partialUpdate=false&embed=changes"
	expect(t, newAPI(t), []exchange{
		{"PUT /v2/apps", `[{"id":"a","cmd":"x","instances":0}]`, 200, ""},
		{plan, `[{"id":"a","cmd":"x","instances":0}]`, 200, `"changes":[]`}, // no change, although the stored app has an assigned service port
		{plan, `[{"id":"a","cmd":"y","instances":0}]`, 200, `"after":{"id":"/a","cmd":"y"`},
		{plan, `[{"id":"b","cmd":"x"}]`, 200, `"id":"/b","before":null`},
	}...)
}
