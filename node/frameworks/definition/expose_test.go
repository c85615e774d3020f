package definition

import (
	"strings"
	"testing"
)

func exposedApp(fields string) (*App, error) {
	f, err := Parse([]byte(`{"id":"/web","cmd":"serve","portDefinitions":[{"port":53,"protocol":"udp","name":"dns"},
		{"port":8080,"name":"http"},{"port":0}],` + fields + `}`))
	if err != nil {
		return nil, err
	}
	return f.New()
}

func TestInvalidNetworkFieldsAreRejected(t *testing.T) {
	for fields, want := range map[string]string{
		`"expose":[{}]`:                             "/expose(0): must have exactly one of host and listen",
		`"expose":[{"host":"a","listen":1}]`:        "/expose(0): must have exactly one of host and listen",
		`"expose":[{"host":"https://a.org"}]`:       `/expose(0)/host: got "https://a.org"`,
		`"expose":[{"host":"a.org:80"}]`:            `/expose(0)/host: got "a.org:80"`,
		`"expose":[{"host":"a.*.org"}]`:             `/expose(0)/host: got "a.*.org"`,
		`"expose":[{"host":"10.0.0.1"}]`:            `/expose(0)/host: got "10.0.0.1"`,
		`"expose":[{"host":"a","path":"api"}]`:      `/expose(0)/path: got "api"`,
		`"expose":[{"host":"a","path":"/a/../b"}]`:  `/expose(0)/path: got "/a/../b"`,
		`"expose":[{"host":"a","path":"/a/*"}]`:     `/expose(0)/path: got "/a/*"`,
		`"expose":[{"host":"a","port":"dns"}]`:      `got "dns", expected one of the service's TCP ports: "http", 8080`,
		`"expose":[{"host":"a","port":0}]`:          `/expose(0)/port: got "0"`,
		`"expose":[{"host":"a","port":1.5}]`:        `/expose(0)/port: got 1.5`,
		`"expose":[{"host":"a","certificate":"x"}]`: `/expose(0)/certificate: got "x"`,
		`"expose":[{"listen":70000}]`:               `/expose(0)/listen: got 70000`,
		`"expose":[{"listen":443}]`:                 `/expose(0)/listen: got 443`,
		`"expose":[{"listen":22,"path":"/a"}]`:      `/expose(0): listen forwards plain TCP`,
		`"allowFrom":["web"]`:                       `/allowFrom(0): got "web"`,
		`"allowFrom":["/Web"]`:                      `/allowFrom(0): "Web" must consist`,

		`"expose":[{"listen":22,"login":"/a"}]`:                    `/expose(0): listen forwards plain TCP`,
		`"expose":[{"host":"a","allowAddresses":[]}]`:              `/allowAddresses: is empty`,
		`"expose":[{"listen":22,"allowAddresses":["office"]}]`:     `/allowAddresses(0): got "office"`,
		`"expose":[{"host":"a","allowAddresses":["10.0.0.0/33"]}]`: `/allowAddresses(0): got "10.0.0.0/33"`,
		`"expose":[{"host":"a","allowAddresses":null}]`:            `/expose(0)/allowAddresses: is empty`,
		`"expose":[{"host":"a","allowAddresses":[null]}]`:          `/expose(0)/allowAddresses`,
		`"expose":[{"host":"a","passwordSecret":""}]`:              `/expose(0)/passwordSecret: is empty`,
		`"expose":[{"host":"a","login":null}]`:                     `/expose(0)/login: is empty`,
		`"expose":[{"host":"a","rateLimit":{}}]`:                   `/rateLimit/perSecond: got 0`,
		`"expose":[{"host":"a","login":"shop"}]`:                   `/login: got "shop"`,
		`"expose":[{"host":"a","stripPath":true}]`:                 `/stripPath: got true, but the route has no path`,
		`"expose":[{"host":"a","canaryPercent":101}]`:              `/canaryPercent: got 101`,
		`"expose":[{"host":"a","redirectTo":"www.a"}]`:             `/redirectTo: got "www.a"`,
		`"expose":[{"host":"a","redirectTo":"https://b/?q"}]`:      `/redirectTo: got "https://b/?q"`,
		`"expose":[{"host":"a","redirectTo":"https://A/"}]`:        `leads back to this route`,

		`"expose":[{"host":"a","login":"/a","passwordSecret":"b"}]`:                `/login: cannot be combined`,
		`"expose":[{"host":"a","certificate":"acme","certificateSecret":"b"}]`:     `/certificateSecret: cannot be`,
		`"expose":[{"host":"a","certificateSecret":"b"},{"host":"a","path":"/c"}]`: `(1)/certificateSecret: is missing`,
		`"expose":[{"host":"a"},{"host":"A.","path":"/"}]`:                         `/expose(1): "a" is not unique`,
		`"expose":[{"host":"*.a","certificate":"acme"}]`:                           `the wildcard "*.a"`,
		`"expose":[{"host":"a","certificate":"none","redirectHttp":true}]`:         `redirectHttp: requires HTTPS`,
		`"expose":[{"host":"a"},{"host":"a","path":"/b","certificate":"file"}]`:    `(1)/certificate: got "file"`,
	} {
		if _, err := exposedApp(fields); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", fields, err, want)
		}
	}
}

func TestEffectiveShutdownDelay(t *testing.T) {
	for fields, want := range map[string]float64{
		`"allowFrom":["/a"]`:                               0,
		`"expose":[{"host":"a"}]`:                          DefaultShutdownDelay,
		`"portDefinitions":[{"labels":{"VIP_0":"/a:80"}}]`: DefaultShutdownDelay,
		`"expose":[{"host":"a"}],"shutdownDelaySeconds":1`: 1,
		`"expose":[{"host":"a"}],"executor":"/bin/x"`:      0,
	} {
		a, err := exposedApp(fields)
		if err != nil {
			t.Fatal(err)
		}
		if got := a.EffectiveShutdownDelay(); got != want {
			t.Errorf("%s: got %v, want %v", fields, got, want)
		}
	}
}
