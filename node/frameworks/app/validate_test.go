package app

import (
	"encoding/json"
	"errors"
	"slices"
	"testing"
)

// define parses an app or a pod, as the API does.
func define(text string) (*App, error) {
	var raw map[string]any
	if json.Unmarshal([]byte(text), &raw) == nil && IsPod(raw) {
		return ParsePod([]byte(text))
	}
	f, err := Parse([]byte(text))
	if err != nil {
		return nil, err
	}
	return f.New()
}

// appWith returns a valid app with additional fields.
func appWith(fields string) string { return `{"id":"a","cmd":"x",` + fields + `}` }

// containerWith returns a valid pod whose container has additional fields.
func containerWith(fields string) string {
	return `{"id":"p","containers":[{"name":"c","exec":{"command":{"shell":"x"}},"resources":{"cpus":1,"mem":32},` +
		fields + `}]}`
}

// wantRejected checks that each definition is rejected with an error for the given field.
func wantRejected(t *testing.T, pathByDefinition map[string]string) {
	t.Helper()
	for text, path := range pathByDefinition {
		_, err := define(text)
		errs, _ := errors.AsType[Errors](err)
		if !slices.ContainsFunc(errs, func(e FieldError) bool { return e.Path == path }) {
			t.Errorf("%.300s\ngot %v, want an error for %s", text, err, path)
		}
	}
}

func TestMistypedChecksAreRejected(t *testing.T) {
	const health, endpoints = "/containers(0)/healthCheck", `"endpoints":[{"name":"web"}],`
	wantRejected(t, map[string]string{
		containerWith(endpoints + `"healthCheck":{"http":{"path":"/"}}`):   health + "/http/endpoint",
		containerWith(endpoints + `"healthCheck":{"tcp":{}}`):              health + "/tcp/endpoint",
		containerWith(`"healthCheck":{"tcp":{"endpoint":"web"}}`):          health + "/tcp/endpoint",
		containerWith(`"healthCheck":{"exec":{"command":{"value":"x"}}}`):  health + "/exec/command",
		containerWith(`"healthCheck":{"exec":{"command":{"argv":[]}}}`):    health + "/exec/command",
		containerWith(`"healthCheck":{"exec":{}}`):                         health + "/exec/command",
		appWith(`"check":{"exec":{"command":{"value":"x"}}}`):              "/check/exec/command",
		appWith(`"check":{"exec":{"command":{"shell":"x","argv":["x"]}}}`): "/check/exec/command",
	})
}

// podWith returns a valid pod with additional fields.
func podWith(fields string) string { return "{" + fields + "," + containerWith(`"tty":false`)[1:] }

func TestInvalidRolesAreRejected(t *testing.T) {
	for _, role := range []string{`"my team"`, `"a//b"`, `"/a"`, `"-a"`, `".."`, `"a/*"`, `"a\n"`} {
		accepted := `"acceptedResourceRoles":["*",` + role + `]`
		wantRejected(t, map[string]string{
			appWith(`"role":` + role):                                "/role",
			podWith(`"role":` + role):                                "/role",
			appWith(`"role":"a",` + accepted):                        "/acceptedResourceRoles(1)",
			podWith(`"scheduling":{"placement":{` + accepted + `}}`): "/scheduling/placement/acceptedResourceRoles(1)",
		})
	}
}
