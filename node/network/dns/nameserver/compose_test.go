package nameserver

import (
	"fmt"
	"net/netip"
	"os"
	"path"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"muster/node/netmap"
)

// composeProjects returns a handler, its map, and a registered container of /shop/web.
func composeProjects(t *testing.T) (*handler, *netmap.Map, Container) {
	m, dir := exampleMap(), t.TempDir()
	for i, row := range [][]string{
		{"/shop/web", "www", "shop_default", "Proxy"}, {"/shop/db", "main_db", "shop_default"},
		{"/shop/vault", "main_db", "shop_back"}, {"/shop/cache", "redis", "shop_default"},
		{"/shop/cache-run-1", "run", "shop_default"}, {"/blog/app", "example.org", "Proxy"},
		{"/blog/db", "a.idle", "Proxy"}, {"/blog/private", "p", "blog_default"}, {"/tenant/api", "app", "Proxy"},
	} {
		id, name := row[0], netmap.ServiceName(row[0])
		if m.Services[name] == nil {
			m.Services[name] = &netmap.Service{ID: id, Name: name}
		}
		s := m.Services[name]
		s.VIP, s.Aliases = ip(fmt.Sprint("10.214.1.", i)), row[1:2]
		s.Compose = &netmap.Compose{
			Group: path.Dir(id), Project: path.Dir(id)[1:], Service: path.Base(id), Networks: row[2:],
			Single: len(s.Backends) <= 1, Tenant: id == "/tenant/api", CurrentEdition: true, UsesVIP: true,
		}
	}
	m.Services["db.shop.muster"].Compose.Service = "Main_DB"
	m.Services["cache-run-1.shop.muster"].Compose.Service = "cache"
	c := Container{Address: ip("10.213.0.9"), Namespace: t.TempDir(), Service: "/shop/web"}
	if err := c.Register(dir); err != nil {
		t.Fatal(err)
	}
	return exampleHandler(dir, m, exampleRecords(1)), m, c
}

var composeClient = client{from: "10.213.0.9", to: "10.213.0.1"}

func TestComposeContainerResolvesDockerNames(t *testing.T) {
	h, _, c := composeProjects(t)
	expectAnswers(t, h, composeClient, map[string]string{
		"A DB":                          "10.214.1.1", // not that of the other project
		"AAAA db":                       "",
		"A db.shop_default":             "10.214.1.1",
		"A db.shop_default.shop.muster": "10.214.1.1",
		"A db.proxy":                    "10.214.1.6",
		"A db.shop_back":                "NXDOMAIN",
		"A main_db.shop.muster":         "10.214.1.1", // without the same alias in another network
		"A vault":                       "NXDOMAIN",
		"A vault.shop.muster":           "NXDOMAIN",
		"A shop-db-1":                   "10.213.2.7",
		"A shop-Main_DB-1.shop_default": "10.213.2.7",
		"A shop-db-9":                   "NXDOMAIN",
		"A shop-cache-1.shop.muster":    "10.214.1.3",
		"A shop-web-1":                  "10.213.0.9",
		"A 0.db.shop.muster":            "10.213.2.7",
		"A app.shop.muster":             "10.214.1.5", // without the tenant's alias
		"A blog-app-1":                  "10.214.1.5",
		"A api":                         "NXDOMAIN",
		"A private":                     "NXDOMAIN",
		"A private.blog.muster":         "10.214.1.7",
		"A example.org":                 "203.0.113.1",
	})
	unchanged := map[string]string{"A db": "NXDOMAIN", "A vault.shop.muster": "10.214.1.2"}
	expectAnswers(t, h, localTask, unchanged)
	if err := os.Remove(c.Namespace); err != nil { // another task gets the address
		t.Fatal(err)
	}
	expectAnswers(t, h, composeClient, unchanged)
}

func TestComposeContainerDoesNotQueryThroughTheNode(t *testing.T) {
	h, m, _ := composeProjects(t)
	web := m.Services["web.shop.muster"].Compose
	web.DNS = []netip.Addr{DockerAddress} // forwarding to it would loop
	expectAnswers(t, h, composeClient, map[string]string{"A example.org": "203.0.113.1"})
	web.Internal = true
	expectAnswers(t, h, composeClient, map[string]string{"A example.org": "NXDOMAIN", "A db": "10.214.1.1"})
}

func TestComposeNameServersAreQueriedFromTheContainersNamespace(t *testing.T) {
	h, _, c := composeProjects(t) // c.Namespace is a directory, so entering it fails
	c.Compose.DNS = []netip.Addr{ip("127.77.0.1")}
	_, err := h.containers.forwarder(&c, nil).exchange("udp", new(dns.Msg), c.Compose.DNS[0])
	if !strings.Contains(fmt.Sprint(err), c.Namespace) {
		t.Errorf("got %v, want a failure to enter the namespace", err)
	}
}
