package translate

import "testing"

func TestRoutesNameTopLevelSecrets(t *testing.T) {
	for route, want := range map[string][]string{
		`certificateSecret: tls, passwordSecret: users`: {
			"certificateSecret:/my-shop/tls", "passwordSecret:/my-shop/users", "secret /my-shop/tls",
			"secret /my-shop/users", ItemsLabel + ":secret:/my-shop/tls,secret:/my-shop/users",
			"!/run/secrets", "!error",
		},
		`certificateSecret: shared`:    {"certificateSecret:/team/tls", "!" + ItemsLabel, "!secret /"},
		`certificateSecret: /team/tls`: {"certificateSecret:/team/tls", "!" + ItemsLabel, "!secret /"},
		`passwordSecret: user`:         {`error services.a.x-muster.expose.passwordSecret: got "user"`},
		`passwordSecret: [users]`:      {"error services.a.x-muster", "passwordSecret"},
		`passwordSecret: "${UNSET:-}"`: {"error services.a.x-muster: /expose(0)/passwordSecret: is empty"},
		`login: null`:                  {"error services.a.x-muster: /expose(0)/login: is empty"},
	} {
		file := `
secrets: {tls: {file: app.conf}, users: {environment: TOKEN}, shared: {external: true, name: /team/tls}}
services:
  a: {image: a, expose: [80], x-muster: {expose: [{host: a.test, port: 80, ` + route + `}]}}`
		expect(t, file, describe(t, file, nil), want)
	}
}
