package fetch

import (
	"encoding/hex"
	"errors"
	"fmt"
	"net/url"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"muster/offers/mesos"
)

// item is a parsed URI to fetch.
type item struct {
	uri      *mesos.CommandInfo_URI
	redacted string   // the URI without its credentials and query, for logs and errors
	remote   *url.URL // nil for a local file
	local    string   // absolute host path of a local file
	key      string   // the URI without its checksum; identifies the content
	sum      checksum
	name     string // destination path, relative to the sandbox
}

// checksum is the expected checksum of the content, if the URI specifies one.
type checksum struct {
	kind string // hash algorithm; "" if there is no checksum
	want string // expected digest in lower-case hex
}

// checksumDigits is the number of hex digits in a checksum, by algorithm.
var checksumDigits = map[string]int{"sha256": 64, "sha512": 128}

// parse parses a URI. home is the base directory for relative paths; if it is "", they are rejected.
// Mesos: src/slave/containerizer/fetcher.cpp, Fetcher::basename and uriToLocalPath.
func parse(uri *mesos.CommandInfo_URI, home string) (item, error) {
	text := strings.TrimLeft(uri.GetValue(), " \t\r\n")
	it := item{uri: uri, redacted: redact(text)}
	if brokenUserinfo(text) {
		return it, errors.New("the URI is not a valid URL: in a user name or password, write / as %2F, ? as %3F, " +
			"# as %23 and % as %25")
	}
	var err error
	if it.key, it.sum, err = cutChecksum(text); err != nil {
		return it, err
	}
	named := it.key
	if scheme, _, _ := strings.Cut(strings.ToLower(named), "://"); isWebHDFS(scheme) {
		named, _, _ = strings.Cut(named, "?") // the query may hold a delegation token
	}
	base, err := basename(named)
	unusedName := uri.OutputFile != nil && isHTTP(named) && strings.Contains(named, "?") // the query may be any text
	if err != nil && !unusedName {
		return it, err
	}
	if it.name, err = outputName(uri, base); err != nil {
		return it, err
	}
	return it, it.locate(home)
}

// splitAuthority splits "scheme://authority/rest" at the first slash after the authority. The slash becomes part of
// rest.
func splitAuthority(text string) (origin, rest string) {
	scheme, after, _ := strings.Cut(text, "://")
	authority, _, _ := strings.Cut(after, "/")
	return scheme + "://" + authority, after[len(authority):]
}

// brokenUserinfo reports whether a URL appears to have a password with unescaped special characters. For example, an
// unescaped slash in a password ends the host part of the URL early, and the start of the password is then parsed as a
// port.
func brokenUserinfo(text string) bool {
	if _, rest, isURL := strings.Cut(text, "://"); !isURL || !strings.Contains(rest, "@") {
		return false
	}
	origin, _ := splitAuthority(text)
	u, err := url.Parse(origin)
	if err != nil {
		return true
	}
	cutShort := strings.ContainsAny(origin, "?#")
	return cutShort || strings.HasSuffix(u.Host, ":") || isObject(u) && u.Port() != ""
}

// query matches the query of a URL, or of a file name that was derived from one, within a message.
var query = regexp.MustCompile(`\?[^\s"']*[^\s"':]`)

// userinfo matches the user name and password of a URL within a message. A token often takes the place of the name.
var userinfo = regexp.MustCompile(`://[^/\s"]*@`)

// redactURLs removes the credentials and the queries from a text, because viewers can read logs and errors.
func redactURLs(text string) string {
	return query.ReplaceAllString(userinfo.ReplaceAllString(text, "://xxxxx@"), "?xxxxx")
}

// redactedError hides the credentials and queries that an HTTP client or a file name has put into an error.
type redactedError struct{ error }

func (e redactedError) Error() string { return redactURLs(e.error.Error()) }
func (e redactedError) Unwrap() error { return e.error }

// redact returns a URI without its credentials or query, even if the URI is not valid.
func redact(text string) string {
	scheme, rest, isURL := strings.Cut(text, "://")
	if !isURL {
		return text
	}
	if brokenUserinfo(text) {
		text = scheme + "://xxxxx" + rest[strings.LastIndex(rest, "@"):]
	}
	return redactURLs(text)
}

// cutChecksum splits a checksum fragment, such as #sha256=<64 hex digits>, off a URI. Any other fragment stays in the
// URI, because it may be part of the file's name.
func cutChecksum(text string) (rest string, sum checksum, err error) {
	rest, fragment, found := strings.CutLast(text, "#")
	if !found {
		return text, sum, nil
	}
	kind, value, found := strings.Cut(fragment, "=")
	size, known := checksumDigits[strings.ToLower(kind)]
	if !found || !known {
		return text, sum, nil
	}
	if _, err := hex.DecodeString(value); err != nil || len(value) != size {
		return "", sum, fmt.Errorf("checksum %q is not %d hex digits", value, size)
	}
	return rest, checksum{strings.ToLower(kind), strings.ToLower(value)}, nil
}

// basename returns the default file name in the sandbox. As in Mesos, that is everything after the last slash,
// including any query.
func basename(text string) (string, error) {
	if strings.ContainsAny(text, "\\'\x00") {
		return "", fmt.Errorf("the URI contains a backslash, quote or null byte")
	}
	base := path.Base(text)
	if _, rest, found := strings.Cut(text, "://"); found {
		_, file, found := strings.Cut(rest, "/")
		if base = path.Base(text); !found || file == "" || strings.HasSuffix(file, "/") {
			return "", fmt.Errorf("the URI has no file name")
		}
	}
	if base == "." || base == ".." || base == "/" {
		return "", fmt.Errorf("the URI has no file name")
	}
	return base, nil
}

// outputName returns the destination path of the file, relative to the sandbox.
func outputName(uri *mesos.CommandInfo_URI, base string) (string, error) {
	if uri.OutputFile == nil {
		return base, nil
	}
	out := uri.GetOutputFile()
	if out == "" || strings.ContainsRune(out, 0) || !filepath.IsLocal(out) || path.Clean(out) == "." || strings.HasSuffix(out, "/") {
		return "", fmt.Errorf("output_file %q is not the path of a file in the sandbox", out)
	}
	return path.Clean(out), nil
}

// locate determines whether the URI refers to a local file or to a server, and sets the item's local or remote field.
func (it *item) locate(home string) error {
	scheme, rest, found := strings.Cut(it.key, "://")
	switch {
	case !found && path.IsAbs(it.key):
		it.local = path.Clean(it.key)
	case !found && home == "":
		return fmt.Errorf("the URI is a relative path, but frameworks_home is not set on this agent")
	case !found && !filepath.IsLocal(it.key):
		return fmt.Errorf("the path escapes the agent's frameworks_home")
	case !found:
		it.local = path.Join(home, it.key)
	case strings.EqualFold(scheme, "file"):
		file := strings.TrimPrefix(rest, "localhost")
		if !path.IsAbs(file) {
			return fmt.Errorf("a file URI must have an absolute path on this machine, such as file:///path")
		}
		it.local = path.Clean(file)
	default:
		return it.locateRemote(strings.ToLower(scheme))
	}
	return nil
}

// schemes lists the URI schemes that the fetcher supports without a hadoop client.
var schemes = []string{"http", "https", "ftp", "ftps", "hdfs", "webhdfs", "swebhdfs", "s3", "s3a", "s3n"}

// unsupportedScheme returns the error for a URI scheme that requires a hadoop client when none is installed.
func unsupportedScheme(scheme string) error {
	return fmt.Errorf("this agent cannot fetch from %s: without a hadoop client it supports %s, file and plain paths",
		scheme, strings.Join(schemes, ", "))
}

// locateRemote parses a URI that refers to a server. As in Mesos, URIs with an unknown scheme are passed to the hadoop
// client.
func (it *item) locateRemote(scheme string) error {
	builtIn := slices.Contains(schemes, scheme)
	origin, rest := splitAuthority(it.key)
	u, err := url.Parse(origin)
	switch {
	case err != nil:
	case !builtIn || scheme == "hdfs" || isObject(u):
		u.Path = rest // S3 keys and Hadoop paths are literal: they have no escapes, query or fragment
	default:
		u, err = url.Parse(it.key)
	}
	needsHost := builtIn && scheme != "hdfs" // the hadoop client has a default host
	if err != nil || u.Scheme != scheme || needsHost && u.Host == "" {
		return errors.New("the URI is not a valid URL")
	}
	it.remote = u
	return nil
}
