package mask

import (
	"strings"
	"testing"

	"muster/offers/acl"
	"muster/offers/extension/composelabel"
	"muster/offers/mesos"
)

func TestAppliesToCallersThatMayRunNoTasks(t *testing.T) {
	var open *acl.Rules
	withUsers := open.WithUsers(acl.Grants{
		"admin": {Role: acl.Admin}, "deployer": {Role: acl.Deployer}, "viewer": {Role: acl.Viewer},
		"shop-deployer": {Role: acl.Deployer, Group: "/shop"}, "shop-viewer": {Role: acl.Viewer, Group: "/shop"},
	})
	for principal, want := range map[string]bool{
		"": true, "viewer": true, "shop-viewer": true,
		"admin": false, "deployer": false, "shop-deployer": false, acl.Root: false,
	} {
		if got := Applies(withUsers, principal); got != want {
			t.Errorf("principal %q: got %t", principal, got)
		}
	}
	if Applies(open, "") || Applies(nil, "") {
		t.Error("a cluster without users masks values")
	}
}

func TestURIHidesCredentialsAndQuery(t *testing.T) {
	for uri, want := range map[string]string{
		"https://h/app.tgz#sha256=00":   "https://h/app.tgz#sha256=00",
		"https://h/@scope/app.tgz":      "https://h/@scope/app.tgz",
		"/srv/app.tgz":                  "/srv/app.tgz",
		"https://u:hush@h/f":            "https://REDACTED@h/f",
		"https://hush@h/f":              "https://REDACTED@h/f",
		"https://u:hu/s@h@h/f?sig=hush": "https://REDACTED@h/f?REDACTED",
		"https://h/f?by=a@b&sig=hush":   "https://h/f?REDACTED",
		"https://h:8/f?by=a@b&sig=hush": "https://REDACTED",
		"https://u:hu?sh@h/f":           "https://REDACTED",
	} {
		if got := URI(uri); got != want {
			t.Errorf("%s: got %s, want %s", uri, got, want)
		}
	}
}

func TestMessagesAreMaskedInCopies(t *testing.T) {
	command := &mesos.CommandInfo{
		Value: new("server --password hush"), Arguments: []string{"--password=hush"},
		Uris: []*mesos.CommandInfo_URI{{Value: new("https://h/f?hush")}},
		Environment: &mesos.Environment{Variables: []*mesos.Environment_Variable{
			{Name: new("PASSWORD"), Value: new("hush")}, {Name: new("FROM_SECRET")},
		}},
	}
	container := &mesos.ContainerInfo{Docker: &mesos.ContainerInfo_DockerInfo{
		Parameters: []*mesos.Parameter{
			{Key: new("env"), Value: new("PASSWORD=hush")}, {Key: new("entrypoint"), Value: new("hush")},
			{Key: new("label"), Value: new("a=hush")}, {Key: new("log-opt"), Value: new("splunk-token=hush")},
		},
	}}
	labels := &mesos.Labels{Labels: []*mesos.Label{
		{Key: new(composelabel.PreStop), Value: new("hush")},
		{Key: new("backup.command"), Value: new("hush")},
		{Key: new(composelabel.Project), Value: new("shop")},
	}}
	check := &mesos.HealthCheck{Command: command, Http: &mesos.HealthCheck_HTTPCheckInfo{Path: new("/?token=hush")}}
	task := &mesos.Task{Container: container, Labels: labels, HealthCheck: check}
	executor := &mesos.ExecutorInfo{Container: container, Labels: labels, Command: command}

	for _, shown := range []string{Task(task).String(), Executor(executor).String()} {
		if strings.Contains(shown, "hush") || strings.Count(shown, "PASSWORD") != 2 {
			t.Errorf("got %s, want only the names", shown)
		}
	}
	if original := task.String(); strings.Contains(original, Placeholder) {
		t.Errorf("the original was changed: %s", original)
	}
	if plain := new(mesos.Task); Task(plain) != plain || Command(nil) != nil {
		t.Error("a message with nothing to hide was copied")
	}
}

func TestLabelsKeepOnlyTheValuesThatToolsNeed(t *testing.T) {
	const value = "a"
	for key, want := range map[string]struct{ elsewhere, inCompose string }{
		composelabel.Service:             {value, value},
		"MUSTER_INSTANCE":                {value, value},
		"HAPROXY_GROUP":                  {value, Placeholder},
		"traefik.http.routers.auth.rule": {value, Placeholder},

		composelabel.Image: {Placeholder, Placeholder},
		"DB_PASSWORD":      {Placeholder, Placeholder},
		"widget.apiKey":    {Placeholder, Placeholder},
		"HAPROXY_0_AUTH":   {Placeholder, Placeholder},
		"traefik.http.middlewares.a.basicauth.users": {Placeholder, Placeholder},
	} {
		if got := Label(key, value, false); got != want.elsewhere {
			t.Errorf("%s: got %s, want %s", key, got, want.elsewhere)
		}
		if got := Label(key, value, true); got != want.inCompose {
			t.Errorf("%s in Compose: got %s, want %s", key, got, want.inCompose)
		}
	}
	if got := Label("database", "postgres://app:hush@db/shop", false); got != "postgres://REDACTED@db/shop" {
		t.Errorf("got %s, want no credentials", got)
	}
}
