package compose

import (
	"archive/tar"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/miekg/dns"

	"muster/deploy/e2e"
	"muster/deploy/testbed/hosts"
	"muster/isolate/isolatetest/registry"
)

// relayConfig makes nginx forward /HOST/PATH to http://HOST/PATH, so that a request can describe a chain of containers.
const relayConfig = `daemon off; master_process off; user root; pid /tmp/pid; error_log stderr; events {}
http {
  access_log off;
  server {
    listen 80;
    resolver 127.0.0.11 valid=1s;
    proxy_connect_timeout 1s;
    location = /server { return 200 $server_addr; }
    location = /client { return 200 $remote_addr; }
    location ~ ^/([^/]+)(/.*) { proxy_pass http://$1$2; }
  }
}`

const networksFile = `
name: shop
x-office: &office {image: relay, deploy: {placement: {constraints: [node.hostname == office]}}}
x-shop: &shop {image: relay, deploy: {placement: {constraints: [node.hostname == shop]}}}
services:
  proxy: {<<: *office, networks: [default, edge], ports: ["8080:80"]}
  web: {<<: *shop, networks: [default, back], dns: ` + e2e.InternetGateway + `}
  db: {<<: *shop, networks: {back: {ipv4_address: 192.0.2.7}}}
  cache: {<<: *office, networks: [back]}
  sealed: {<<: *office, network_mode: none}
  bridged: {<<: *office, network_mode: bridge}
  report:
    <<: *shop
    x-muster: {schedule: "0 0 29 2 *"}
    command: [sh, -c, 'echo $$(for h in db cache; do nc -w 1 0.$$h.shop.muster 80 2>&1; done; wget -qO- web./server)']
networks: {back: {internal: true}, edge: {external: true}}
`

// relayImage returns an archive of the image "relay", with this machine's nginx and BusyBox.
func relayImage(t *testing.T) string {
	t.Helper()
	files := []registry.File{
		{Name: "etc/passwd", Body: "root:x:0:0::/:/bin/sh\n"}, {Name: "etc/group", Body: "root:x:0:\n"},
		{Name: "nginx.conf", Body: relayConfig}, {Name: "tmp/.keep"}, {Name: "var/lib/nginx/.keep"},
	}
	const nginx = "/usr/sbin/nginx"
	libraries, err := exec.Command("ldd", nginx).Output()
	if err != nil {
		t.Fatalf("this test requires the Debian package nginx-light: %v", err)
	}
	for _, path := range append(regexp.MustCompile(`/\S+`).FindAllString(string(libraries), -1), nginx, "/bin/busybox") {
		body, err := os.ReadFile(path)
		e2e.NoError(t, err)
		files = append(files, registry.File{Name: path[1:], Body: string(body)})
	}
	for applet := range strings.FieldsSeq("sh nc ping wget") {
		files = append(files, registry.File{Name: "bin/" + applet, Link: "busybox", Type: tar.TypeSymlink})
	}
	config := v1.Config{Env: []string{"PATH=/bin"}, Cmd: []string{nginx, "-e", "stderr", "-c", "/nginx.conf"}}
	archive := filepath.Join(t.TempDir(), "relay.tar")
	image := registry.Image(t, config, registry.Layer(t, files...))
	e2e.NoError(t, tarball.WriteToFile(archive, name.MustParseReference("relay"), image))
	return archive
}

// serveOutside runs a web server outside the cluster, and a name server that knows it as outside.test.
func serveOutside(t *testing.T) {
	e2e.NoError(t, hosts.SetLinkUp("wan", e2e.InternetGateway+"/24"))
	streams, err := net.Listen("tcp", e2e.InternetGateway+":80")
	e2e.NoError(t, err)
	packets, err := net.ListenPacket("udp", e2e.InternetGateway+":53")
	e2e.NoError(t, err)
	t.Cleanup(func() { streams.Close(); packets.Close() })
	go http.Serve(streams, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "hello") }))
	go dns.ActivateAndServe(nil, packets, dns.HandlerFunc(func(w dns.ResponseWriter, q *dns.Msg) {
		reply, header := new(dns.Msg).SetReply(q), dns.RR_Header{Name: "outside.test.", Rrtype: dns.TypeA, Class: dns.ClassINET}
		if q.Question[0].Name == header.Name && q.Question[0].Qtype == dns.TypeA {
			reply.Answer = []dns.RR{&dns.A{Hdr: header, A: net.ParseIP(e2e.InternetGateway)}}
		}
		_ = w.WriteMsg(reply) // the client retries
	}))
}

func TestComposeNetworksBehaveAsInDocker_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	office, shop := e2e.StartVoterAndWorker(t)
	serveOutside(t)
	office.AsRoot("image", "push", relayImage(t))
	up := func(text string) {
		file := filepath.Join(t.TempDir(), "compose.yaml")
		e2e.NoError(t, os.WriteFile(file, []byte(text), 0o644))
		office.AsRoot("compose", "-f", file, "up", "--detach")
	}
	expect := func(path, want string) (got string) {
		t.Helper()
		defer func() { t.Logf("%s: %.60q", path, got) }()
		e2e.Await(t, path+" to respond with "+want, func() bool {
			body, err := e2e.GetBody((&net.Dialer{}).DialContext, "http://"+office.Address+":8080/"+path, "")
			if got = body; err != nil {
				got = err.Error() + body
			}
			return regexp.MustCompile(want).MatchString(got)
		})
		return got
	}
	const address, refused, dropped = `^[\d.]+$`, "502 Bad", "504 Gateway"
	up(networksFile)
	up("{name: blog, services: {wiki: {image: relay}}, networks: {default: {name: edge}}}")

	expect("client", "^"+e2e.InternetGateway)
	proxy, web := expect("server", address), expect("web/server", address)
	db, cache := expect("shop-web-1/db.shop_back/server", address), expect("web.shop_default/cache/server", address)
	expect("wiki/web.shop.muster/server", web)
	expect("web/cache/192.0.2.7/192.0.2.7/server", db)
	expect("web/outside.test/", "hello")
	expect("web/db/"+e2e.InternetGateway+"/", refused)
	expect("db/server", refused)
	vip, err := office.Resolve("db.shop.muster")
	e2e.NoError(t, err)
	for _, path := range []string{db, vip.String(), cache, "web/db/" + proxy, "wiki/sealed.shop.muster",
		"wiki/db.shop.muster", "web/db/wiki.blog.muster"} {
		expect(path+"/server", dropped)
	}
	expect("wiki/bridged.shop.muster/server", address)
	expect("wiki/bridged.shop.muster/"+web+"/server", dropped)
	office.AwaitOutput("network check /shop/proxy /shop/db", e2e.AnyExit, "add a common network")
	office.AwaitOutput("task exec /shop/proxy -- ping -c 1 web", e2e.Succeeds, "1 packets received")
	const overTCP = `\0\25id\1\0\0\1\0\0\0\0\0\0\3web\0\0\1\0\1` // a query for the address of "web."
	reply := office.AsRoot("task", "exec", "/shop/proxy", "--", "sh", "-c", "printf '"+overTCP+"' | nc 127.0.0.11 53")
	if m := new(dns.Msg); len(reply) < 2 || m.Unpack(reply[2:]) != nil || len(m.Answer) != 1 {
		t.Errorf("got %q over TCP, want an address", reply)
	}
	for _, target := range []string{e2e.InternetGateway, office.Address + ":8080/server"} {
		e2e.Await(t, target+" to be unreachable without a network", func() bool {
			_, err := office.TryAsRoot("task", "exec", "/shop/sealed", "--", "wget", "-O-", "http://"+target)
			return strings.Contains(fmt.Sprint(err), "Connection refused")
		})
	}
	office.AsRoot("job", "start", "shop.report")
	office.AwaitOutput("job logs shop.report", e2e.Succeeds, "timed out nc: timed out "+web)

	up(strings.Replace(networksFile, "cache: {<<: *office, networks: [back", "cache: {<<: *office, networks: [edge", 1))
	expect("cache/server", cache) // it has not restarted

	office.StopDaemon()
	shop.StopDaemon()
	expect("shop-web-1.shop_default/shop-db-1/server", db)
	shop.StartDaemon() // without a leader
	expect(db+"/server", dropped)
	expect("web/shop-db-1.shop_back/server", db)
}
