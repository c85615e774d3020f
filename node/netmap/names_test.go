package netmap

import (
	"fmt"
	"strings"
	"testing"
)

func TestParseVIPLabel(t *testing.T) {
	for value, want := range map[string]string{
		"/web:80":                       "web.myframework.l4lb.thisdcos.directory:80",
		"/shop/Web_1:8080":              "shopweb-1.myframework.l4lb.thisdcos.directory:8080",
		"broker.kafka:9092":             "broker.kafka.myframework.l4lb.thisdcos.directory:9092",
		"11.0.0.1:53":                   "11.0.0.1:53",
		"/web":                          "is not NAME:PORT",
		"/web:0":                        "is not NAME:PORT",
		"/web:65536":                    "is not NAME:PORT",
		"[fd00::1]:80":                  "is not NAME:PORT",
		"/:80":                          "does not give a DNS name",
		strings.Repeat("a", 64) + ":80": "does not give a DNS name",
		"127.0.0.1:80":                  "is a loopback",
		"169.254.1.1:80":                "link-local",
	} {
		name, port, err := ParseVIPLabel(value, "My Framework")
		if got := fmt.Sprint(name, ":", port); got != want && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("ParseVIPLabel(%q) = %s, %v; want %q", value, got, err, want)
		}
	}
}

func FuzzParseVIPLabel(f *testing.F) {
	f.Add("/shop/web:80", "marathon")
	f.Fuzz(func(t *testing.T, value, framework string) {
		if name, port, err := ParseVIPLabel(value, framework); err == nil && (port == 0 || hostName(name) != name) {
			t.Errorf("ParseVIPLabel(%q, %q) = %q, %d; want a host name and a port", value, framework, name, port)
		}
	})
}
