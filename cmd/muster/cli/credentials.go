package cli

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"muster/cmd/muster/contexts"
	"muster/cmd/muster/output"
	"muster/node/client"
	"muster/node/users"
)

const defaultAddress = "127.0.0.1:5050"

func flagValue(c *cobra.Command, name string) string {
	if f := c.Flags().Lookup(name); f != nil && f.Changed {
		return f.Value.String()
	}
	return ""
}

// selectCluster returns the address to call, and the context that applies to it, if any. Flags take precedence over the
// environment, and both take precedence over the current context.
//
// An address that is given without a context does not get the current context's token, because it may belong to another
// cluster.
func selectCluster(c *cobra.Command) (address string, saved contexts.Context, err error) {
	address, name := explicitSelection(c)
	file, err := contexts.Load()
	switch current := file.Contexts[file.Current]; {
	case name == "" && address != "" && (err != nil || address != current.API):
		return address, contexts.Context{}, nil
	case err != nil:
		return "", saved, err
	case name == "":
		saved = current
	default:
		saved, err = file.Get(name)
	}
	return cmp.Or(address, saved.API, defaultAddress), saved, err
}

// clientConfig returns the settings for calling a node. Flags and the environment override the context.
func clientConfig(c *cobra.Command, address string, saved contexts.Context) client.Config {
	cfg := client.Config{Address: address, CA: os.Getenv("MUSTER_CA"), Patience: patience}
	if f := c.Flags().Lookup("ca"); f != nil && f.Changed {
		cfg.CA = f.Value.String()
	} else if cfg.CA == "" && saved.CA != "" {
		cfg.CAText = []byte(saved.CA)
	}
	if cfg.Principal = cmp.Or(flagValue(c, "principal"), os.Getenv("MUSTER_PRINCIPAL")); cfg.Principal != "" {
		cfg.Secret = cmp.Or(os.Getenv("MUSTER_SECRET"), os.Getenv("MUSTER_TOKEN"))
	} else {
		cfg.Token = strings.TrimSpace(cmp.Or(os.Getenv("MUSTER_TOKEN"), saved.Token))
	}
	var warned sync.Map     // a dry run gets the same warnings as the change that follows it
	var printing sync.Mutex // requests may be concurrent
	cfg.OnWarning = func(text string) {
		if _, repeated := warned.LoadOrStore(text, true); repeated {
			return
		}
		if !strings.HasPrefix(text, "ignored unknown field") || !reportsUnknownFields(c) {
			printing.Lock()
			defer printing.Unlock()
			output.Notef(c, "muster: warning: %s", text)
		}
	}
	guard := &credentialsTransport{
		needsTLS: (cfg.Token != "" || users.IsToken(cfg.Secret)) && !saved.InsecureHTTP && !InsecureHTTP(c),
	}
	cfg.WrapTransport = func(next http.RoundTripper) http.RoundTripper {
		guard.next = next
		return CheckRelease(guard)
	}
	return cfg
}

// TokenID returns the ID of the API token that a command sends, or "" if there is none.
func TokenID(c *cobra.Command) string {
	address, saved, err := selectCluster(c)
	if err != nil { // Connect reports it
		return ""
	}
	cfg := clientConfig(c, address, saved)
	return users.TokenID(cmp.Or(cfg.Token, cfg.Secret))
}

// ReconnectWithToken returns a client like a result of Connect, but with another of the caller's tokens.
func ReconnectWithToken(c *cobra.Command, nodes *client.Client, token string) (*client.Client, error) {
	_, saved, err := selectCluster(c)
	if err != nil {
		return nil, err
	}
	cfg := clientConfig(c, CurrentAddress(c, nodes), saved)
	cfg.Principal, cfg.Secret, cfg.Token = "", "", token
	return client.New(cfg)
}

// ssoFlagFor returns " --sso PROVIDER" if the context with a node's address comes from single sign-on, or "".
func ssoFlagFor(address string) string {
	file, err := contexts.Load()
	if err != nil { // the command has used no context
		return ""
	}
	for _, name := range append([]string{file.Current}, slices.Sorted(maps.Keys(file.Contexts))...) {
		saved := file.Contexts[name]
		if saved.Provider != "" && slices.Contains(append(strings.Split(saved.API, ","), saved.Fallbacks...), address) {
			return " --sso " + saved.Provider
		}
	}
	return ""
}

// InsecureHTTP reports whether the user has allowed sending a token over plain HTTP.
func InsecureHTTP(c *cobra.Command) bool {
	return flagValue(c, "insecure-http") == "true" || os.Getenv("MUSTER_INSECURE_HTTP") == "true"
}

// HasCredentials reports whether the flags or the environment provide credentials.
func HasCredentials(c *cobra.Command) bool {
	return cmp.Or(flagValue(c, "principal"), os.Getenv("MUSTER_PRINCIPAL"), os.Getenv("MUSTER_TOKEN")) != ""
}

// Principal returns the name under which the cluster knows the caller, or "" if the caller is anonymous.
func Principal(c *cobra.Command) (string, error) {
	if name := cmp.Or(flagValue(c, "principal"), os.Getenv("MUSTER_PRINCIPAL")); name != "" {
		return name, nil
	}
	defer c.SetContext(c.Context()) // keep the command's own connection
	nodes, err := Connect(c)
	if err != nil {
		return "", err
	}
	defer nodes.Close()
	var who users.Identity
	err = nodes.GetJSON(c.Context(), users.WhoamiPath, &who)
	return who.Name, err
}

// plainHTTPError means that a token was not sent, because others could read it.
type plainHTTPError struct{ host string }

func (e plainHTTPError) Error() string {
	return fmt.Sprintf("refusing to send a token to %s over plain HTTP: use https://, or pass --insecure-http", e.host)
}

func (plainHTTPError) Is(target error) bool { return target == client.ErrPlainHTTP }

// hostAddress returns the IP address and port in a URL. It resolves only the name localhost.
func hostAddress(u *url.URL) netip.AddrPort {
	host := u.Host
	if u.Hostname() == "localhost" {
		host = "127.0.0.1:" + u.Port()
	}
	at, _ := netip.ParseAddrPort(host) // invalid for other names
	return at
}

// IsLoopback reports whether a URL refers to this machine.
func IsLoopback(u *url.URL) bool {
	ip, err := netip.ParseAddr(u.Hostname())
	return u.Hostname() == "localhost" || err == nil && ip.IsLoopback()
}

// credentialsTransport keeps tokens off plain HTTP connections to other machines. For requests without credentials, it
// uses the root token of a local node if the user may read it.
type credentialsTransport struct {
	next       http.RoundTripper
	needsTLS   bool
	rootTokens sync.Map // by host:port
}

func (t *credentialsTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Header.Get("Authorization") != "" {
		if t.needsTLS && r.URL.Scheme != "https" && !IsLoopback(r.URL) {
			return nil, errors.Join(plainHTTPError{r.URL.Host}, closeBody(r))
		}
		return t.next.RoundTrip(r)
	}
	known, _ := t.rootTokens.Load(r.URL.Host)
	token, _ := known.(string)
	response, err := t.next.RoundTrip(withBearer(r, token))
	if err != nil || response.StatusCode != http.StatusUnauthorized {
		return response, err
	}
	current, err := users.ReadRootToken(response.Header.Get(users.RootTokenHeader), hostAddress(r.URL))
	if err != nil || current == token || r.Body != nil && r.GetBody == nil {
		return response, nil // the 401 tells the user how to provide credentials
	}
	t.rootTokens.Store(r.URL.Host, current)
	again := withBearer(r, current)
	if err = response.Body.Close(); err == nil && r.GetBody != nil {
		again.Body, err = r.GetBody()
	}
	if err != nil {
		return nil, err
	}
	return t.next.RoundTrip(again)
}

func (t *credentialsTransport) CloseIdleConnections() {
	(&http.Client{Transport: t.next}).CloseIdleConnections()
}

func withBearer(r *http.Request, token string) *http.Request {
	if token != "" {
		r = r.Clone(r.Context())
		r.Header.Set("Authorization", "Bearer "+token)
	}
	return r
}

func closeBody(r *http.Request) error {
	if r.Body == nil {
		return nil
	}
	return r.Body.Close()
}
