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
	got := translateWith(t, file, func(in *Input) { in.Parent = "/team" })
	expect(t, file, got, []string{
		"service /team/my-shop/web", "job team.my-shop.seed", "build team/my-shop/web", "secret /team/my-shop/key",
		"networks:team/my_shop_back", "value:my-shop.team.muster", "value:my-shop-web-",
	})
}
