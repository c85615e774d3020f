package translate

import "testing"

func TestProjectBelowGroup(t *testing.T) {
	const file = `
services:
  web: {build: ., networks: [back], secrets: [key], dns_search: example.org}
  seed: {image: a, deploy: {mode: replicated-job}}
networks: {back: {}}
secrets: {key: {environment: TOKEN}}
`
	for text, want := range map[string][]string{
		file: {"service /team/my-shop/web", "job team.my-shop.seed", "build team/my-shop/web", "secret /team/my-shop/key",
			"networks:team/my_shop_back", "value:my-shop.team.muster", "value:my-shop-web-", "edition:2"},
		file + "x-muster: {edition: 1}": {"must be 2"},
	} {
		loaded, err := load(text)
		if err != nil {
			t.Fatal(err)
		}
		in := input(loaded)
		in.Parent = "/team"
		p, err := Translate(in)
		expect(t, text, describeResult(t, p, err), want)
	}
}

func TestTraefikLabelsPointToIngress(t *testing.T) {
	const file = `services: {a: {image: a, labels: [traefik.http.routers.a.rule=x]}, ` +
		`proxy: {image: a, volumes: ["/run/docker.sock:/run/docker.sock"]}}`
	expect(t, file, describe(t, file, nil), []string{"warning services.a.labels: Traefik", "x-muster: {expose:"})
}
