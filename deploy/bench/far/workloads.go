package far

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"muster/deploy/e2e/kubernetes/testimage"
	"muster/deploy/testbed"
)

type object = map[string]any

const sleep = "exec sleep 7200"

func service(id, script string) object {
	return object{"id": id, "cmd": script, "cpus": 0.01, "mem": 64}
}

// withVolume adds the persistent volume "data" to a service.
func withVolume(service object) object {
	service["container"] = object{"volumes": []object{
		{"containerPath": "data", "mode": "RW", "persistent": object{"size": 100}},
	}}
	return service
}

// sweep returns a job whose items each print one line, and write it to the file "result".
func sweep(id string, items int) object {
	return object{"id": id, "run": object{
		"cmd": "echo item $MUSTER_TASK_NUMBER | tee $MESOS_SANDBOX/result", "cpus": 0.01, "mem": 32, "disk": 0,
		"count": items, "parallelism": 20,
	}}
}

func (c *cluster) writeJSON(name string, v any) error {
	text, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return c.write(name, string(text))
}

// define runs `muster service run` or `muster job run`.
func (l *laptop) define(ctx context.Context, noun string, definitions ...object) error {
	if err := l.writeJSON("definitions.json", definitions); err != nil {
		return err
	}
	return l.run(ctx, noun+" run definitions.json")
}

// writeDefinitions writes n services, n jobs and n configs for `muster apply`.
func (c *cluster) writeDefinitions(dir string, n int) error {
	for i := range n {
		name := fmt.Sprint("other", i)
		err := errors.Join(
			c.writeJSON(filepath.Join(dir, "services", name+".json"), service("/others/"+name, sleep)),
			c.writeJSON(filepath.Join(dir, "jobs", name+".json"), sweep("others."+name, 1)),
			c.writeJSON(filepath.Join(dir, "configs", name+".json"), object{"name": "/others/" + name, "text": name}))
		if err != nil {
			return err
		}
	}
	return nil
}

// writeFiles writes n files of 1 kB, in directories of 500.
func (c *cluster) writeFiles(dir string, n int) error {
	content := make([]byte, 1000)
	for i := range n {
		rand.Read(content)
		if err := c.write(fmt.Sprintf("%s/%d/%d", dir, i/500, i), string(content)); err != nil {
			return err
		}
	}
	return nil
}

// writeImage writes the archive NAME.tar of a BusyBox image. It also contains NAME.bin, which is a binary followed by
// the given number of random bytes.
func (c *cluster) writeImage(ctx context.Context, name string, size int) error {
	script := fmt.Sprintf("cp /bin/true %s.bin; head -c %d /dev/urandom >>%[1]s.bin", name, size)
	if _, err := c.shell(ctx, nil, script); err != nil {
		return err
	}
	path := filepath.Join(c.dir, name)
	return testimage.WriteBusybox(path+".tar", name+":latest", path+".bin")
}

// startProject deploys a Compose project whose services each print one line. It needs the image "box".
func (l *laptop) startProject(ctx context.Context, name string, services int) error {
	all := object{}
	for i := range services {
		all[fmt.Sprint("s", i)] = object{
			"image": "box", "command": []string{"sh", "-c", "echo started; " + sleep}, "restart": "always",
			"stop_signal": "SIGKILL", "mem_limit": "64m",
		}
	}
	if err := l.writeJSON(name+".yaml", object{"name": name, "services": all}); err != nil {
		return err
	}
	return l.run(ctx, "compose -f "+name+".yaml up")
}

const lastLine = "end of the log"

// accessLog returns a script that writes about size bytes to the file "log". Every run writes the same lines. One in
// 10,000 reports an error.
func accessLog(size int) string {
	return fmt.Sprintf(`awk 'BEGIN { srand(1); for (i = 1; i <= %d; i++) printf "2026-01-31T08:%%02d:%%02d.%%03dZ `+
		`level=%%s method=GET path=/api/orders/%%06d status=%%d bytes=%%05d trace=%%08x%%08x\n", `+
		`i / 60000 %% 60, i / 1000 %% 60, i %% 1000, i %% 10000 ? "info" : "error", rand() * 1e6, `+
		`i %% 10000 ? 200 : 503, rand() * 1e5, rand() * 2e9, rand() * 2e9; print "%s" }' >log`, size/116, lastLine)
}

// startLogger starts a service that writes accessLog to its sandbox, and prints it.
func (l *laptop) startLogger(ctx context.Context, id string, size int) (err error) {
	logger := service(id, accessLog(size)+"; cat log; "+sleep)
	logger["cpus"] = 2
	logger["mem"] = 1024
	if err := l.define(ctx, "service", logger); err != nil {
		return err
	}
	timeout := testbed.AwaitFor(ctx, 3*testbed.Timeout, "the end of the log", func() bool {
		var out string
		out, err = l.output(ctx, "service", "logs", id, "--tail", "1")
		return strings.Contains(out, lastLine)
	})
	return errors.Join(timeout, err)
}

// sandbox returns the path of a service's sandbox, as its task sees it.
func (l *laptop) sandbox(ctx context.Context, id string) (string, error) {
	out, err := l.output(ctx, "task", "exec", id, "--", "sh", "-c", "echo $MESOS_SANDBOX")
	return strings.TrimSpace(out), err
}
