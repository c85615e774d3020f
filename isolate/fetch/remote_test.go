package fetch

import (
	"bufio"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"muster/isolate"
	"muster/offers/mesos"
)

// The node's credentials are never sent to an endpoint that a task chose, and tasks do not share credentials.
func TestObjectsAreReadWithOneSetOfCredentials(t *testing.T) {
	var by []string
	store := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, as, _ := strings.Cut(r.Header.Get("Authorization"), "Credential=")
		as, _, _ = strings.Cut(as, "/")
		by = append(by, as)
		fmt.Fprintf(w, "%s for %s", r.URL.Path, as)
	}))
	defer store.Close()
	t.Setenv("AWS_ACCESS_KEY_ID", "node")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	t.Setenv("AWS_ENDPOINT_URL", store.URL)
	f := newFetcher(t, 1<<20)
	for want, env := range map[string][]string{
		"/b/k for node": nil,
		"/b/k for ":     {"AWS_ENDPOINT_URL", store.URL},
		"/b/k for task": {"AWS_ENDPOINT_URL", store.URL, "AWS_ACCESS_KEY_ID", "task", "AWS_SECRET_ACCESS_KEY", "own"},
	} {
		for range 2 {
			s := spec(t, cached("s3://b/k"))
			s.Command.Environment = &mesos.Environment{}
			for i := 0; i < len(env); i += 2 {
				s.Command.Environment.Variables = append(s.Command.Environment.Variables, &mesos.Environment_Variable{Name: &env[i], Value: &env[i+1]})
			}
			prepare(t, f, s)
			if got, err := os.ReadFile(filepath.Join(s.Sandbox, "k")); err != nil || string(got) != want {
				t.Errorf("%q, %v; want %q", got, err, want)
			}
		}
	}
	if len(by) != 3 {
		t.Errorf("a cached file was requested again; requests: %q", by)
	}
}

func TestHDFSIsReadByHadoopOrOverHTTP(t *testing.T) {
	home := t.TempDir()
	if err := os.Mkdir(filepath.Join(home, "bin"), 0o755); err != nil {
		t.Fatal(err)
	}
	script := "#!/bin/sh\necho starting >&2\n[ \"$3\" != hdfs://nn:8020/none ] || { printf 'cat: no such file\\n\\tat Java\\n' >&2; exit 1; }\necho $HADOOP_USER_NAME: $@ $SECRET"
	if err := os.WriteFile(filepath.Join(home, "bin", "hadoop"), []byte(script), 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("HADOOP_HOME", home)
	t.Setenv("SECRET", "of the daemon")
	f := newFetcher(t, 0)
	s := spec(t, uri("hdfs://ann@nn:8020/dir/file"))
	prepare(t, f, s)
	want(t, s, "file", "ann: fs -cat hdfs://nn:8020/dir/file\n")
	for _, literal := range []string{"hdfs://nn/a ü 100%", "viewfs:///a%20b", "abfs://container@account/a#1"} {
		s := spec(t, uri(literal))
		prepare(t, f, s)
		want(t, s, filepath.Base(literal), s.User+": fs -cat "+literal+"\n")
	}
	if err := f.Prepare(t.Context(), spec(t, uri("hdfs://nn:8020/none"))); err == nil || !strings.Contains(err.Error(), "exit status 1: cat: no such file") {
		t.Errorf("%v", err)
	}
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/webhdfs/v1/dir/file" { // the namenode redirects to a datanode
			http.Redirect(w, r, "/data?"+r.URL.RawQuery, http.StatusTemporaryRedirect)
			return
		}
		fmt.Fprint(w, r.URL.Query().Get("op"), " as ", r.URL.Query().Get("user.name"))
	}))
	defer web.Close()
	s = spec(t, uri(strings.Replace(web.URL, "http://", "webhdfs://ann@", 1)+"/dir/file"))
	prepare(t, f, s)
	want(t, s, "file", "OPEN as ann")
}

func TestHadoopGetsKerberosVariablesAndHome(t *testing.T) {
	t.Setenv("KRB5CCNAME", "FILE:/tmp/cache")
	j := &job{spec: &isolate.Spec{Sandbox: "/sandbox"}}
	j.reader.UID = os.Geteuid() + 1
	env := j.hadoopEnvironment(&url.URL{Scheme: "hdfs"})
	if !slices.Contains(env, "KRB5CCNAME=FILE:/tmp/cache") || !slices.Contains(env, "HOME=/sandbox") {
		t.Errorf("environment = %q", env)
	}
}

func TestWebHDFSKeepsDelegationTokenOutOfNames(t *testing.T) {
	it, err := parse(uri("swebhdfs://nn/dir/f?delegation=token"), "")
	if err != nil || it.name != "f" || strings.Contains(it.redacted, "token") {
		t.Fatalf("got file name %q and redacted URI %q (error %v), want \"f\" and no token", it.name, it.redacted, err)
	}
	const want = "https://nn:9871/webhdfs/v1/dir/f?delegation=token&op=OPEN"
	if got := new(job).webHDFSAddress(it.remote); got != want {
		t.Errorf("address = %s, want %s", got, want)
	}
}

// The FTP server names another host for the data connection, and supports only a few commands.
func TestFilesAreFetchedByFTP(t *testing.T) {
	control, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer control.Close()
	printed := make(chan []string, 1)
	go func() { printed <- serveFTP(control, "226 done\r\n") }()
	s := spec(t, uri("ftp://joe:pass@"+control.Addr().String()+"/dir/a%20file"))
	s.Command.Uris[0].OutputFile = new("f")
	prepare(t, newFetcher(t, 0), s)
	want(t, s, "f", "by ftp")
	all := strings.Join(<-printed, " ")
	if !strings.Contains(all, "USER joe PASS pass") || !strings.Contains(all, "RETR dir/a file") {
		t.Errorf("the FTP server got unexpected commands %q", all)
	}
}

func TestFTPTransferNeedsConfirmation(t *testing.T) {
	for reply, complete := range map[string]bool{"250 done\r\n": true, "451 local error\r\n": false, "": false} {
		control, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		printed := make(chan []string, 1)
		go func() { printed <- serveFTP(control, reply) }()
		err = newFetcher(t, 0).Prepare(t.Context(), spec(t, uri("ftp://"+control.Addr().String()+"/%2Fabs/f")))
		if complete != (err == nil) {
			t.Errorf("FTP download with final reply %q returned %v, want success: %t", reply, err, complete)
		}
		if commands := <-printed; !slices.Contains(commands, "RETR /abs/f") {
			t.Errorf("commands = %q", commands)
		}
		control.Close()
	}
}

// serveFTP serves one FTP client and returns the commands that it received. After a transfer, it sends the argument
// final as its reply. If final is empty, it closes the connection instead.
func serveFTP(control net.Listener, final string) (printed []string) {
	c, err := control.Accept()
	if err != nil {
		return nil
	}
	defer c.Close()
	data, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil
	}
	defer data.Close()
	port := data.Addr().(*net.TCPAddr).Port
	fmt.Fprint(c, "220 ready\r\n")
	for lines := bufio.NewScanner(c); lines.Scan(); {
		printed = append(printed, lines.Text())
		switch verb, _, _ := strings.Cut(lines.Text(), " "); verb {
		case "USER":
			fmt.Fprint(c, "331 password\r\n")
		case "PASS":
			fmt.Fprint(c, "230 welcome\r\n")
		case "TYPE":
			fmt.Fprint(c, "200 yes\r\n")
		case "PASV":
			fmt.Fprintf(c, "227 Entering Passive Mode (192,0,2,1,%d,%d)\r\n", port/256, port%256)
		case "RETR":
			fmt.Fprint(c, "150 here it comes\r\n")
			if d, err := data.Accept(); err == nil {
				fmt.Fprint(d, "by ftp")
				d.Close()
			}
			if final == "" {
				return printed
			}
			fmt.Fprint(c, final)
		case "QUIT":
			fmt.Fprint(c, "221 bye\r\n")
			return printed
		default:
			fmt.Fprint(c, "502 no\r\n")
		}
	}
	return printed
}

func TestFTPRepliesAreLimited(t *testing.T) {
	control, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer control.Close()
	line := "226-" + strings.Repeat("x", maxFTPReplies/10) + "\r\n"
	go serveFTP(control, strings.Repeat(line, 20)+"226 done\r\n")
	err = newFetcher(t, 0).Prepare(t.Context(), spec(t, uri("ftp://"+control.Addr().String()+"/f")))
	if !strings.Contains(fmt.Sprint(err), errLongFTPReply.Error()) {
		t.Errorf("got %.200v, want %v", err, errLongFTPReply)
	}
}

func TestErrorsOmitTheSignatureOfAURL(t *testing.T) {
	server := httptest.NewServer(http.RedirectHandler("unsupported://host/f?signature=hush", http.StatusFound))
	defer server.Close()
	err := newFetcher(t, 1<<20).fetch(t.Context(), spec(t, uri(server.URL+"/f?a=1&signature=hush")))
	if err == nil || strings.Contains(err.Error(), "hush") || !strings.Contains(err.Error(), server.URL+"/f?xxxxx") {
		t.Errorf("got %v, want an error without the queries", err)
	}
}
