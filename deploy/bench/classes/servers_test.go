//go:build classes

package classes

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"net/http"
	"strings"

	"muster/deploy/e2e"
	"muster/deploy/e2e/recipe"
)

// A server is an image of package recipe, and a client for it.
type server struct {
	name           string
	command        string
	port, hostPort int
	prepare        func(*connection) error // called once for a new connection
	request        func(*connection) error
}

var servers = []server{
	{
		name: "nginx", port: 80, hostPort: 31001, prepare: getPage, request: getPage,
		command: "head -c 4096 /dev/urandom >/srv/www/index.html; " +
			"echo 'server { listen 80; root /srv/www; access_log off; keepalive_requests 1000000; }' " +
			">/etc/nginx/conf.d/web.conf; exec nginx -g 'daemon off;'",
	},
	{
		name: "redis", port: 6379, hostPort: 31002, prepare: incrementCounter, request: incrementCounter,
		command: "exec docker-entrypoint.sh redis-server --save ''",
	},
	{
		name: "postgres", port: 5432, hostPort: 31003, prepare: createTable, request: selectRow,
		command: "echo 'local all all trust' >/tmp/hba.conf; echo 'host all all all trust' >>/tmp/hba.conf; " +
			"POSTGRES_PASSWORD=unused exec docker-entrypoint.sh postgres -c hba_file=/tmp/hba.conf",
	},
}

func (s server) image() string { return recipe.Prefix + s.name }

// deployServices runs the servers as services with CPU requests.
func deployServices(n node) {
	var services []e2e.Object
	for _, s := range servers {
		services = append(services, e2e.Object{
			"id": s.name, "cpus": 0.3, "mem": 256, "args": []string{"sh", "-c", s.command},
			"networks": []e2e.Object{{"mode": "container/bridge"}},
			"container": e2e.Object{
				"docker":       e2e.Object{"image": s.image()},
				"portMappings": []e2e.Object{{"containerPort": s.port, "hostPort": s.hostPort}},
			},
		})
	}
	n.muster("service", "run", n.writeDefinition(services))
}

// deployProject runs the servers from a Compose file without resources.
func deployProject(n node) {
	services := e2e.Object{}
	for _, s := range servers {
		services[s.name] = e2e.Object{
			"image": s.image(), "command": []string{"sh", "-c", s.command}, "restart": "always",
			"ports": []string{fmt.Sprintf("%d:%d", s.hostPort, s.port)},
		}
	}
	n.muster("compose", "-p", "shop", "-f", n.writeDefinition(e2e.Object{"services": services}), "up", "--detach")
}

// A connection is a blocking socket. Go's network poller would add the scheduling delay of a second thread.
type connection struct {
	io.WriteCloser
	*bufio.Reader
}

func getPage(c *connection) error {
	if _, err := io.WriteString(c, "GET / HTTP/1.1\r\nHost: shop\r\n\r\n"); err != nil {
		return err
	}
	response, err := http.ReadResponse(c.Reader, nil)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("nginx responded with %s", response.Status)
	}
	_, err = io.Copy(io.Discard, response.Body)
	return err
}

func incrementCounter(c *connection) error {
	if _, err := io.WriteString(c, "INCR visits\r\n"); err != nil {
		return err
	}
	line, err := c.ReadString('\n')
	if err == nil && !strings.HasPrefix(line, ":") {
		return fmt.Errorf("redis responded with %q", line)
	}
	return err
}

func createTable(c *connection) error {
	const protocolVersion = "\x00\x03\x00\x00"
	if err := exchangePostgres(c, "", protocolVersion+"user\x00postgres\x00"); err != nil {
		return err
	}
	return exchangePostgres(c, "Q", "CREATE TABLE orders AS SELECT id, md5(id::text) FROM generate_series(1, 10000) id;"+
		"CREATE INDEX ON orders (id); ANALYZE orders")
}

func selectRow(c *connection) error {
	return exchangePostgres(c, "Q", "SELECT * FROM orders WHERE id = 4711")
}

// exchangePostgres sends a message, and reads responses until the server is ready for the next query. The startup
// message has no kind. PostgreSQL manual: Frontend/Backend Protocol, Message Formats.
func exchangePostgres(c *connection, kind, text string) error {
	const lengthSize = 4
	message := binary.BigEndian.AppendUint32([]byte(kind), uint32(lengthSize+len(text)+1))
	if _, err := c.Write(append(message, text+"\x00"...)); err != nil {
		return err
	}
	for {
		var header [1 + lengthSize]byte
		if _, err := io.ReadFull(c, header[:]); err != nil {
			return err
		}
		body := make([]byte, binary.BigEndian.Uint32(header[1:])-lengthSize)
		if _, err := io.ReadFull(c, body); err != nil {
			return err
		}
		switch header[0] {
		case 'E':
			return fmt.Errorf("postgres responded with the error %q", body)
		case 'Z':
			return nil
		}
	}
}
