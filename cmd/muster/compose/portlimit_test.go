package compose

import (
	"fmt"
	"strings"
	"testing"

	"muster/node/frameworks/definition"
)

func TestLargePortRangeIsOneEntry(t *testing.T) {
	for ports, want := range map[string]string{
		`"49152-65535:49152-65535/udp"`:                     "endPort: 65535",
		`"[2001:db8::1]:10000-11999:10000-11999"`:           "address: 2001:db8::1",
		`"80:80", "10000-10999:10000-10999/udp"`:            "endPort: 10999",
		`"10000-10200:10000-10200"`:                         "endPort: 10200",
		`"10000-10098:10000-10098"`:                         "port: 10098",
		`"127.0.0.1:10000-10200:10000-10200"`:               "port: 10200",
		`"10000-26384:10000-26384"`:                         "more than 16384 ports",
		`"10000-11999:20000-21999"`:                         "write 20000-21999:20000-21999",
		`"127.0.0.1:10000-11999:10000-11999"`:               "cannot have a loopback address",
		`{target: 2000, published: 2000, x-muster: {a: 1}}`: "expected only endPort",
	} {
		file := `services: {a: {image: a, ports: [` + ports + `]}}`
		out, err := runConfig(t, map[string]string{"compose.yaml": file})
		if got := fmt.Sprint(out, err); !strings.Contains(got, want) || strings.Contains(want, "endPort: ") && len(got) > 5000 {
			t.Errorf("%s: got %.2000s, want %q", ports, got, want)
		}
	}
}

func TestConsecutivePortsAreShownAsARange(t *testing.T) {
	var ports []definition.Published
	for _, port := range []int{80, 81, 5000, 5001, 5002, 5004} {
		ports = append(ports, definition.Published{Port: port, TargetPort: port})
	}
	if got, want := fmt.Sprint(joinConsecutive(ports)), "[80/tcp 81/tcp 5000-5002/tcp 5004/tcp]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
