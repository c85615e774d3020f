package fetch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
)

func isWebHDFS(scheme string) bool { return scheme == "webhdfs" || scheme == "swebhdfs" }

// readHDFS reads a file from HDFS. Like Mesos, it uses the hadoop client if that is installed, because the client knows
// the configuration of the Hadoop cluster. It uses WebHDFS if there is no client, or if the URI requests WebHDFS.
func (j *job) readHDFS(ctx context.Context, u *url.URL) (content, error) {
	client, err := hadoop()
	switch {
	case isWebHDFS(u.Scheme):
	case err == nil:
		return j.fetcher.withStallTimeout(ctx, func(ctx context.Context) (content, error) { return j.runHadoop(ctx, client, u) })
	case u.Scheme != "hdfs":
		return content{}, unsupportedScheme(u.Scheme)
	case u.Host == "":
		return content{}, fmt.Errorf("the URI has no host, and no hadoop client is available to supply a default: %w", err)
	}
	return j.fetcher.get(ctx, j.webHDFSAddress(u), part{})
}

func (j *job) webHDFSAddress(u *url.URL) string {
	scheme, port := "http", cmp.Or(u.Port(), "9870")
	switch u.Scheme {
	case "hdfs": // the port in an hdfs URI is for RPC, not for WebHDFS
		port = "9870"
	case "swebhdfs":
		scheme, port = "https", cmp.Or(u.Port(), "9871")
	}
	query := u.Query()
	query.Set("op", "OPEN")
	if !query.Has("delegation") && !query.Has("user.name") { // a delegation token already identifies the user
		query.Set("user.name", j.nameInHDFS(u))
	}
	web := url.URL{
		Scheme: scheme, Host: net.JoinHostPort(u.Hostname(), port), Path: "/webhdfs/v1" + u.Path,
		RawQuery: query.Encode(),
	}
	return web.String()
}

// nameInHDFS returns the HDFS user name under which the file is read. The text before @ in a URI counts as a user name
// only for HDFS schemes. In abfs://container@account, for example, that text names a storage container.
func (j *job) nameInHDFS(u *url.URL) string {
	if name := u.User.Username(); name != "" && (u.Scheme == "hdfs" || isWebHDFS(u.Scheme)) {
		return name
	}
	return cmp.Or(j.spec.User, "root")
}

// hadoop returns the path of the hadoop client, from $HADOOP_HOME if that is set and otherwise from $PATH.
func hadoop() (string, error) {
	if home := os.Getenv("HADOOP_HOME"); home != "" {
		return exec.LookPath(filepath.Join(home, "bin", "hadoop"))
	}
	return exec.LookPath("hadoop")
}

// hadoopEnvironment returns the environment for the hadoop client. Only Hadoop, Java and Kerberos variables are
// inherited from the daemon.
func (j *job) hadoopEnvironment(u *url.URL) []string {
	home := j.spec.Sandbox // another user cannot read the daemon's home directory
	if j.reader.UID == os.Geteuid() {
		home = cmp.Or(os.Getenv("HOME"), home)
	}
	var env []string
	for _, v := range os.Environ() {
		for _, prefix := range []string{"PATH=", "JAVA_HOME=", "LANG=", "LC_ALL=", "LC_CTYPE=", "HADOOP_", "KRB5"} {
			if strings.HasPrefix(v, prefix) {
				env = append(env, v)
			}
		}
	}
	if os.Getenv("LANG") == "" {
		env = append(env, "LANG=C.UTF-8") // in the C locale, Java garbles arguments that are not ASCII
	}
	// If a variable appears twice, exec.Cmd uses the last value.
	return append(env, "HOME="+home, "HADOOP_USER_NAME="+j.nameInHDFS(u))
}

// runHadoop starts the hadoop client as the task's user, and makes it write the file to a pipe.
func (j *job) runHadoop(ctx context.Context, client string, u *url.URL) (content, error) {
	authority := u.Host
	if u.User != nil && u.Scheme != "hdfs" {
		authority = u.User.String() + "@" + authority
	}
	// Hadoop does not decode %XX escapes.
	cmd := exec.CommandContext(ctx, client, "fs", "-cat", u.Scheme+"://"+authority+u.Path)
	cmd.Env = j.hadoopEnvironment(u)
	cmd.Dir = "/"
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if os.Geteuid() == 0 {
		as := &syscall.Credential{Uid: uint32(j.reader.UID), Gid: uint32(j.reader.GID)}
		for _, g := range j.reader.Groups {
			as.Groups = append(as.Groups, uint32(g))
		}
		cmd.SysProcAttr.Credential = as
	}
	// Kill the whole process group, because the client may be a script with child processes.
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	stderr := &tailBuffer{}
	cmd.Stderr = stderr
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return content{}, fmt.Errorf("hadoop: %w", err)
	}
	return content{ReadCloser: &programOutput{ReadCloser: out, cmd: cmd, stderr: stderr}, size: -1, mode: plainMode}, nil
}

// programOutput is the stdout of a child process. Read returns io.EOF only if the process exits successfully.
type programOutput struct {
	io.ReadCloser
	cmd    *exec.Cmd
	stderr *tailBuffer
	ended  bool
	err    error
}

func (p *programOutput) Read(b []byte) (int, error) {
	n, err := p.ReadCloser.Read(b)
	if errors.Is(err, io.EOF) {
		if bad := p.wait(); bad != nil {
			return n, fmt.Errorf("hadoop: %w: %s", bad, p.stderr)
		}
	}
	return n, err
}

func (p *programOutput) wait() error {
	if !p.ended {
		p.ended, p.err = true, p.cmd.Wait()
	}
	return p.err
}

// Close waits for the process. The caller must have canceled the process's context.
func (p *programOutput) Close() error {
	_ = errors.Join(p.ReadCloser.Close(), p.wait()) // Read has already reported the exit status
	return nil
}

// tailBuffer keeps the last 8 KB written to it.
type tailBuffer struct{ text []byte }

func (l *tailBuffer) Write(b []byte) (int, error) {
	const longest = 8 << 10
	l.text = append(l.text, b...)
	l.text = append([]byte(nil), l.text[max(0, len(l.text)-longest):]...)
	return len(b), nil
}

// String returns the last line that is not part of a Java stack trace.
func (l *tailBuffer) String() string {
	lines := strings.Split(strings.TrimSpace(string(l.text)), "\n")
	for len(lines) > 1 && strings.HasPrefix(lines[len(lines)-1], "\t") {
		lines = lines[:len(lines)-1]
	}
	return strings.TrimSpace(lines[len(lines)-1])
}
