package tenant

import (
	"fmt"
	"testing"
)

func TestGroupLaunchesOnlyItsOwnAndTopLevelPushedImages(t *testing.T) {
	entries := map[string][]byte{}
	for _, name := range []string{
		"index.docker.io/pay/web:1", "index.docker.io/library/debian:12", "index.docker.io/shop/base:1",
		"index.docker.io/shop/eu/blog/web:1", "index.docker.io/shop/us/web:1", "example.org:5000/web:1",
		"index.docker.io/grafana/loki:3",
	} {
		entries[name] = []byte("{}")
	}
	pushed := PushedImages{}.With(entries).With(map[string][]byte{"index.docker.io/grafana/loki:3": nil})
	rules := Rules{Group: "/shop/eu", Pushed: pushed}

	const denied = "pushed under another prefix"
	for image, want := range map[string]string{
		"debian:12": allowed, "docker.io/library/debian:12": allowed, "shop/base:1": allowed,
		"shop/eu/blog/web:1": allowed, "pay/we": allowed, "pay/web2:1": allowed, "grafana/loki:3": allowed,
		"registry-1.docker.io/pay/web:1": allowed,

		"pay/web:1": denied, "pay/web:2": denied, "pay/web": denied, "docker.io/pay/web:1": denied,
		"index.docker.io/pay/web:1@sha256:00": denied, "shop/us/web:1": denied, "example.org:5000/web": denied,
	} {
		for _, container := range []string{
			`container{type:MESOS mesos{image{type:DOCKER docker{name:%q}}}}`, `container{type:DOCKER docker{image:%q}}`,
		} {
			expectVerdict(t, image, checkLaunch(t, rules, fmt.Sprintf(container, image), ""), want)
		}
	}
}
