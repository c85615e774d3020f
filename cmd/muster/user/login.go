package user

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/contexts"
	"muster/cmd/muster/output"
	"muster/node/client"
	"muster/node/users"
)

const loginTimeout = 20 * time.Second // for each request

type login struct {
	name, token, caFile, fingerprint string
	insecureHTTP                     bool

	provider     string // for single sign-on
	audience     string
	group        string
	callbackHost string
	callbackPort uint16
}

func loginCommand() *cobra.Command {
	var l login
	c := &cobra.Command{
		Use: "login ADDRESS", Short: "Save a cluster's address and your token for later commands",
		Args: cli.ExactlyOneArg("ADDRESS"), RunE: l.run,
		Long: `Checks an API token, and saves it with the cluster's address and CA as the current context. With TLS,
it also saves the cluster's other addresses. Later commands keep them current, and use them if a node fails.

ADDRESS is the API of any node, or a comma-separated list. The token is read from $MUSTER_TOKEN or from
standard input. Pass --fingerprint or --ca unless this machine already trusts the node's certificate.

With --sso, the token comes from a login in a browser. A CI job instead presents its ID token, from
$MUSTER_ID_TOKEN or from GitHub Actions.`,
		Example: `  muster login https://host1:5050 --fingerprint sha256:4be1…
  muster login host1,host2 --ca ca.pem --name production < token.txt
  muster login host1 --ca ca.pem --sso corp`,
	}
	c.Flags().StringVar(&l.name, "name", "", "name of the context (default: the host in ADDRESS)")
	c.Flags().StringVar(&l.token, "token", "", "API token; other users of this machine can see the values of flags")
	c.Flags().StringVar(&l.caFile, "ca", "",
		"CA certificate file, as printed by muster cluster ca export (default $MUSTER_CA)")
	c.Flags().StringVar(&l.fingerprint, "fingerprint", "",
		"fingerprint of the CA, as printed by muster cluster ca fingerprint")
	c.Flags().BoolVar(&l.insecureHTTP, "insecure-http", false, "allow sending the token over plain HTTP to another machine")
	c.Flags().StringVar(&l.provider, "sso", "", "log in through this single sign-on provider")
	c.Flags().StringVar(&l.audience, "audience", "", "the provider's client ID, in GitHub Actions")
	cli.AddSingleFlag(c, &l.group, "group", "with --sso, the group to work in, if you are in several")
	c.Flags().StringVar(&l.callbackHost, "callback-host", loopbackIP, "host in the redirect URI: 127.0.0.1 or localhost")
	c.Flags().Uint16Var(&l.callbackPort, "callback-port", defaultCallbackPort,
		"port on 127.0.0.1 to which the provider redirects the browser")
	c.MarkFlagsMutuallyExclusive("sso", "token")
	c.MarkFlagsMutuallyExclusive("ca", "fingerprint")
	output.AddFlag(c)
	return c
}

func (l *login) run(c *cobra.Command, args []string) error {
	if err := l.checkSSOFlags(c); err != nil {
		return err
	}
	if _, err := contexts.Load(); err != nil { // report a damaged file before asking for the token
		return err
	}
	l.caFile, l.insecureHTTP = cmp.Or(l.caFile, os.Getenv("MUSTER_CA")), cli.InsecureHTTP(c)
	urls, err := l.parseAddresses(args[0])
	if err != nil {
		return err
	}
	saved := contexts.Context{InsecureHTTP: l.insecureHTTP, Provider: l.provider}
	for _, u := range urls {
		saved.API = strings.TrimPrefix(saved.API+","+u.String(), ",")
	}
	if saved.CA, err = l.trustedCA(c.Context(), urls[0]); err != nil {
		return err
	}
	if l.provider != "" {
		saved.Token, err = l.singleSignOn(c, urls[0], saved)
	} else {
		saved.Token, err = l.readToken(c)
	}
	if err != nil {
		return err
	}
	who, err := whoami(c.Context(), urls[0], saved)
	if err != nil {
		return err
	}
	if saved.Fallbacks, err = findFallbacks(c.Context(), urls, saved); err != nil {
		output.Notef(c, "muster: warning: failed to find the addresses of other nodes: %v", err)
	}
	name := cmp.Or(l.name, urls[0].Hostname())
	saved.User = who.Name
	err = contexts.Update(func(file *contexts.File) error {
		file.Current = name
		file.Contexts[name] = saved
		return nil
	})
	if err != nil {
		return err
	}
	return output.Result(c, listedContext{name, true, saved.API, saved.User},
		"Logged in as %s. Commands now use context %s.", describe(who), name)
}

// findFallbacks returns the cluster's other addresses that may receive the token. There are none without TLS, because
// another machine could have such an address by the time it is used.
func findFallbacks(ctx context.Context, named []*url.URL, saved contexts.Context) ([]string, error) {
	cfg := client.ClusterConfig{Learn: true}
	for _, u := range named {
		if u.Scheme != "https" {
			return nil, nil
		}
		node, err := client.New(client.Config{Address: u.String(), Token: saved.Token, CAText: []byte(saved.CA)})
		if err != nil {
			return nil, err
		}
		cfg.Nodes = append(cfg.Nodes, node)
	}
	cluster, err := client.NewCluster(cfg)
	if err != nil {
		return nil, err
	}
	defer cluster.Close()
	err = cluster.Refresh(ctx)
	return cluster.State().Learned, err
}

// parseAddresses converts a list of addresses to URLs. An address without a scheme uses TLS, unless it is local and no
// CA is given.
func (l *login) parseAddresses(list string) (urls []*url.URL, err error) {
	pinned := l.caFile != "" || l.fingerprint != ""
	for text := range strings.SplitSeq(list, ",") {
		nodes, err := client.New(client.Config{Address: strings.TrimSpace(text)})
		if err != nil {
			return nil, err
		}
		u, err := url.Parse(nodes.Address())
		if err != nil {
			return nil, err
		}
		if !strings.Contains(text, "://") && (pinned || !cli.IsLoopback(u) && !l.insecureHTTP) {
			u.Scheme = "https"
		}
		switch {
		case u.User != nil:
			return nil, fmt.Errorf("address %q: must not contain credentials", u.Redacted())
		case u.Scheme == "http" && pinned:
			return nil, fmt.Errorf("address %q: a CA or fingerprint requires https://", u)
		case u.Scheme == "http" && !cli.IsLoopback(u) && !l.insecureHTTP:
			return nil, fmt.Errorf("refusing to send a token to %s over plain HTTP: use https://, or pass --insecure-http", u.Host)
		}
		urls = append(urls, &url.URL{Scheme: u.Scheme, Host: u.Host})
	}
	return urls, nil
}

// trustedCA returns the PEM certificates that the user has selected, or "" for the system's CAs.
func (l *login) trustedCA(ctx context.Context, node *url.URL) (string, error) {
	if l.fingerprint == "" {
		if l.caFile == "" {
			return "", nil
		}
		text, err := os.ReadFile(l.caFile)
		if err == nil && !x509.NewCertPool().AppendCertsFromPEM(text) {
			err = fmt.Errorf("%s contains no PEM certificate", l.caFile)
		}
		return string(text), err
	}
	offered, err := offeredCAs(ctx, node)
	if err != nil {
		return "", err
	}
	// Also accept the upper-case form with colons that openssl prints.
	normalize := strings.NewReplacer("sha256:", "", ":", "", " ", "").Replace
	wanted := strings.Split(normalize(strings.ToLower(l.fingerprint)), ",")
	var text []byte
	for _, der := range offered {
		if slices.Contains(wanted, normalize(cli.Fingerprint(der))) {
			text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
		}
	}
	if text == nil {
		return "", fmt.Errorf("--fingerprint %.80q does not match the CA of %s; the token was not sent", l.fingerprint, node)
	}
	return string(text), nil
}

// offeredCAs returns the certificates that a node presents or serves. They are unverified, and no credentials are sent.
func offeredCAs(ctx context.Context, node *url.URL) ([][]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, loginTimeout)
	defer cancel()
	chain := make(chan []*x509.Certificate, 1)
	unverified := &tls.Config{InsecureSkipVerify: true, VerifyConnection: func(s tls.ConnectionState) error {
		select {
		case chain <- s.PeerCertificates:
		default:
		}
		return nil
	}}
	nodes, err := client.New(client.Config{Address: node.String(), TLS: unverified})
	if err != nil {
		return nil, err
	}
	defer nodes.Close()
	// A node whose operator supplies the certificate serves no CA. Its chain may include one.
	out, err := cli.ClusterCAs(ctx, nodes)
	if len(chain) == 0 {
		return nil, cli.DescribeError(err, nodes)
	}
	for _, c := range <-chain {
		out = append(out, c.Raw)
	}
	return out, nil
}

func (l *login) readToken(c *cobra.Command) (token string, err error) {
	token = cmp.Or(l.token, os.Getenv("MUSTER_TOKEN"))
	switch stdin, isFile := c.InOrStdin().(*os.File); {
	case token != "":
	case isFile && term.IsTerminal(int(stdin.Fd())):
		output.Notef(c, "Enter your token (it is not shown):")
		var typed []byte
		typed, err = term.ReadPassword(int(stdin.Fd()))
		token = string(typed)
	default:
		token, err = bufio.NewReader(io.LimitReader(c.InOrStdin(), 16<<10)).ReadString('\n')
	}
	if token = strings.TrimSpace(token); token == "" && (err == nil || errors.Is(err, io.EOF)) {
		return "", errors.New("no token given: an admin can create one with `muster user add` or `muster user token create`")
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return token, err
}

func whoami(ctx context.Context, node *url.URL, saved contexts.Context) (who users.Identity, err error) {
	ctx, cancel := context.WithTimeout(ctx, loginTimeout)
	defer cancel()
	nodes, err := client.New(client.Config{
		Address: node.String(), Token: saved.Token, CAText: []byte(saved.CA), WrapTransport: cli.CheckRelease,
	})
	if err != nil {
		return who, err
	}
	defer nodes.Close()
	err = nodes.GetJSON(ctx, users.WhoamiPath, &who)
	if _, untrusted := errors.AsType[x509.UnknownAuthorityError](err); untrusted {
		return who, fmt.Errorf("the certificate of %s is signed by an unknown CA; the token was not sent: "+
			"run `muster cluster ca fingerprint` on a node, and pass its output with --fingerprint", node)
	}
	if status, ok := errors.AsType[*client.StatusError](err); ok && status.Code == http.StatusUnauthorized &&
		!status.IsErrorPage() {
		return who, fmt.Errorf("%s rejected the token: %s", node, status.Text)
	}
	return who, cli.DescribeError(err, nodes)
}
