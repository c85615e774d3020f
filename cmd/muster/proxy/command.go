package proxy

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"runtime"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/client"
	"muster/offers/mesos/master"
)

// Command returns the command.
func Command() *cobra.Command {
	var port uint16
	serve := func(c *cobra.Command, nodes *client.Client, _ []string) error {
		if runtime.GOOS == "windows" {
			return errors.New("the proxy cannot identify its clients on Windows: run it and the framework in WSL")
		}
		cli.UseAnyNode(c)
		if _, err := nodes.Get(c.Context(), master.Call_GET_VERSION); err != nil {
			return err
		}
		l, err := net.Listen("tcp4", fmt.Sprint("127.0.0.1:", port))
		if err != nil {
			return fmt.Errorf("%w: choose another port with --port", err)
		}
		report := func(err error) { output.Notef(c, "muster: %v", err) }
		server := &http.Server{Handler: guard(newForwarder(c, nodes, report), report)}
		server.ReadHeaderTimeout, server.ErrorLog = time.Minute, silentLog
		defer context.AfterFunc(c.Context(), func() { _ = server.Close() })() // Serve reports the listener's errors
		output.Fprintf(c.OutOrStdout(), "Serving the Mesos API at %s, for your programs only\n", l.Addr())
		if err := server.Serve(l); !errors.Is(err, http.ErrServerClosed) {
			return err
		}
		return nil
	}
	c := cli.Command("proxy", "Connect frameworks without TLS through a local port", cobra.NoArgs, serve)
	c.Long = `Serves the Mesos master API on 127.0.0.1 until Ctrl-C. The proxy adds TLS and your token, and switches
to another node if one fails. It rejects other users of this machine, and web browsers.`
	c.Example = `  muster framework proxy &
  msh -master 127.0.0.1:5050 -- hostname`
	c.Flags().Uint16Var(&port, "port", 5050, "local port; 0 picks a free one")
	return c
}
