package user

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/contexts"
	"muster/cmd/muster/output"
	"muster/node/client"
	"muster/node/users"
	"muster/node/users/sso"
)

const (
	loopbackIP          = "127.0.0.1"
	defaultCallbackPort = 8250
	ssoTimeout          = 10 * time.Minute
)

func (l *login) checkSSOFlags(c *cobra.Command) error {
	switch l.group = canonicalGroup(l.group); {
	case c.Flags().Changed("group") && l.group == "":
		return errEmptyGroup
	case l.group != "" && l.provider == "":
		return errors.New("--group needs --sso: a token already belongs to its user's group")
	case l.callbackHost != loopbackIP && l.callbackHost != "localhost":
		return fmt.Errorf("--callback-host: %.80q must be %s or localhost", l.callbackHost, loopbackIP)
	}
	return nil
}

// singleSignOn returns a new API token from a login through the provider.
func (l *login) singleSignOn(c *cobra.Command, node *url.URL, saved contexts.Context) (string, error) {
	if os.Getenv("MUSTER_TOKEN") != "" {
		output.Notef(c, "muster: warning: $MUSTER_TOKEN overrides this login until you unset it")
	}
	ctx, cancel := context.WithTimeoutCause(c.Context(), ssoTimeout, errors.New("timed out waiting for the login"))
	defer cancel()
	nodes, err := client.New(client.Config{Address: node.String(), CAText: []byte(saved.CA)})
	if err != nil {
		return "", err
	}
	defer nodes.Close()
	var issued sso.Result
	provider, err := findProvider(ctx, nodes, l.provider)
	switch {
	case err != nil:
	case provider.Audience != "":
		issued, err = l.loginAsJob(ctx, nodes, provider)
	case l.audience != "" || os.Getenv("MUSTER_ID_TOKEN") != "":
		err = fmt.Errorf("provider %s is not for CI jobs: choose one that an admin has added with --ci, "+
			"or omit $MUSTER_ID_TOKEN and --audience to use a browser", provider.Name)
	default:
		issued, err = l.loginWithBrowser(ctx, c, nodes)
	}
	if err != nil {
		return "", cli.DescribeError(err, nodes)
	}
	output.Notef(c, "The login expires at %s.", issued.Expires.Local().Format(time.DateTime))
	if len(issued.Groups) > 0 {
		output.Notef(c, "You are in the groups %s. Choose one with --group.", strings.Join(issued.Groups, ", "))
	}
	return issued.Token, nil
}

func findProvider(ctx context.Context, nodes *client.Client, name string) (sso.Choice, error) {
	var choices []sso.Choice
	if err := nodes.GetJSON(ctx, users.LoginPath, &choices); err != nil {
		return sso.Choice{}, err
	}
	var names []string
	for _, choice := range choices {
		if choice.Name == name {
			return choice, nil
		}
		names = append(names, choice.Name)
	}
	return sso.Choice{}, fmt.Errorf("--sso: provider %q does not exist; the cluster has %s",
		name, cmp.Or(strings.Join(names, ", "), "none"))
}

func (l *login) loginAsJob(
	ctx context.Context, nodes *client.Client, provider sso.Choice,
) (issued sso.Result, err error) {
	r := sso.ExchangeRequest{Provider: provider.Name, Group: l.group}
	r.IDToken = strings.TrimSpace(os.Getenv("MUSTER_ID_TOKEN"))
	switch endpoint := os.Getenv("ACTIONS_ID_TOKEN_REQUEST_URL"); {
	case r.IDToken != "":
	case endpoint == "":
		return issued, fmt.Errorf("provider %s needs the job's ID token for the audience %q: set $MUSTER_ID_TOKEN, "+
			"or give a GitHub Actions job the permission `id-token: write`", provider.Name, provider.Audience)
	case l.audience == "":
		// A node that chose the audience could obtain the job's token for another cluster or a cloud account.
		return issued, errors.New("refusing to request an ID token without --audience: pass the provider's client ID")
	default:
		if r.IDToken, err = requestGitHubToken(ctx, endpoint, l.audience); err != nil {
			return issued, fmt.Errorf("request an ID token from GitHub Actions: %w", err)
		}
	}
	err = nodes.SendJSON(ctx, http.MethodPost, users.LoginExchangePath, r, &issued)
	return issued, err
}

func requestGitHubToken(ctx context.Context, endpoint, audience string) (string, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, endpoint+"&audience="+url.QueryEscape(audience), nil)
	if err != nil {
		return "", err
	}
	r.Header.Set("Authorization", "Bearer "+os.Getenv("ACTIONS_ID_TOKEN_REQUEST_TOKEN"))
	response, err := (&http.Client{Timeout: loginTimeout}).Do(r)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return "", fmt.Errorf("status %d", response.StatusCode)
	}
	var token struct{ Value string }
	err = json.NewDecoder(response.Body).Decode(&token)
	return token.Value, err
}

func (l *login) loginWithBrowser(
	ctx context.Context, c *cobra.Command, nodes *client.Client,
) (issued sso.Result, err error) {
	listener, err := net.Listen("tcp", fmt.Sprintf("%s:%d", loopbackIP, l.callbackPort)) // also serves localhost
	if err != nil {
		return issued, fmt.Errorf("%w: stop the other login, or pass --callback-port", err)
	}
	defer listener.Close()
	var begun sso.BeginResponse
	port := listener.Addr().(*net.TCPAddr).Port
	begin := sso.BeginRequest{Provider: l.provider, RedirectURI: fmt.Sprintf("http://%s:%d/", l.callbackHost, port)}
	if err := nodes.SendJSON(ctx, http.MethodPost, users.LoginBeginPath, begin, &begun); err != nil {
		return issued, err
	}
	output.Notef(c, "Open this address in a browser:\n\n  %s\n", begun.URL)
	output.Notef(c, "A browser on another machine then fails to load %s. Paste its full address here:", begin.RedirectURI)
	finish := sso.FinishRequest{Attempt: begun.Attempt, Group: l.group}
	if finish.Query, err = awaitRedirect(ctx, listener, c.InOrStdin(), begun.Attempt.State()); err == nil {
		err = nodes.SendJSON(ctx, http.MethodPost, users.LoginFinishPath, finish, &issued)
	}
	return issued, err
}

// awaitRedirect returns the query of the provider's redirect, which the browser requests or the user pastes.
func awaitRedirect(ctx context.Context, listener net.Listener, input io.Reader, state string) (string, error) {
	queries, failed := make(chan string, 1), make(chan error, 1)
	deliver := func(query string) {
		select {
		case queries <- query:
		default:
		}
	}
	server := &http.Server{ReadHeaderTimeout: loginTimeout}
	server.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Get("state") != state { // any web page can send a request, which must not end the login
			http.Error(w, "The state does not match, so this response belongs to another login.", http.StatusBadRequest)
			return
		}
		const page = "Return to your terminal. You can close this page.\n"
		w.Header().Set("Content-Length", fmt.Sprint(len(page)))
		fmt.Fprint(w, page)
		_ = http.NewResponseController(w).Flush() // the login continues even if the browser has left
		deliver(r.URL.RawQuery)
	})
	defer server.Close()
	go func() { failed <- server.Serve(listener) }()
	go func() { // a read of standard input cannot be interrupted, so this may run until the command exits
		for lines := bufio.NewScanner(input); lines.Scan(); {
			if u, err := url.Parse(strings.TrimSpace(lines.Text())); err == nil && u.RawQuery != "" {
				deliver(u.RawQuery)
				return
			}
		}
	}()
	select {
	case query := <-queries:
		return query, nil
	case err := <-failed:
		return "", err
	case <-ctx.Done():
		return "", context.Cause(ctx)
	}
}
