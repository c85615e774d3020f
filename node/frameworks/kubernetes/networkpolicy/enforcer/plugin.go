package enforcer

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"strings"

	"muster/node/frameworks/kubernetes/object"
)

// pluginRequest is one invocation of the CNI plugin. See github.com/containernetworking/cni, SPEC.md.
type pluginRequest struct {
	Command, ContainerID, Args string
	Config                     struct{ PrevResult json.RawMessage }
}

// RunPlugin is a chained CNI plugin that passes its invocation to the Enforcer at a Unix socket. The container runtime
// waits for it before it starts a pod's containers, and shows its error as an event of the pod.
func RunPlugin(ctx context.Context, socket string, getenv func(string) string, in io.Reader, out io.Writer) error {
	r := pluginRequest{Command: getenv("CNI_COMMAND"), ContainerID: getenv("CNI_CONTAINERID"), Args: getenv("CNI_ARGS")}
	if r.Command == "VERSION" {
		_, err := io.WriteString(out, `{"cniVersion": "0.4.0", "supportedVersions": ["0.4.0"]}`)
		return err
	}
	if err := json.NewDecoder(in).Decode(&r.Config); err != nil {
		return fmt.Errorf("read the CNI configuration: %w", err)
	}
	if err := r.send(ctx, socket); err != nil || r.Command != "ADD" {
		return err
	}
	_, err := out.Write(r.Config.PrevResult)
	return err
}

func (r pluginRequest) send(ctx context.Context, socket string) error {
	body, err := json.Marshal(r)
	if err != nil {
		return err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://localhost", bytes.NewReader(body))
	if err != nil {
		return err
	}
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", socket)
	}
	response, err := (&http.Transport{DialContext: dial, DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode == http.StatusOK {
		return nil
	}
	message, err := io.ReadAll(response.Body)
	return errors.Join(errors.New(string(bytes.TrimSpace(message))), err)
}

func (e *Enforcer) servePlugin(w http.ResponseWriter, request *http.Request) {
	var r pluginRequest
	err := json.NewDecoder(request.Body).Decode(&r)
	if err == nil {
		err = e.handlePluginRequest(request.Context(), r)
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	}
}

func (e *Enforcer) handlePluginRequest(ctx context.Context, r pluginRequest) error {
	switch r.Command {
	case "ADD":
		address, pod, err := r.parsePod()
		if err != nil {
			return err
		}
		return e.attach(ctx, address, &sandbox{id: r.ContainerID, ref: pod})
	case "DEL":
		return e.detach(ctx, r.ContainerID)
	case "CHECK": // Run verifies the rules continuously
		return nil
	}
	return fmt.Errorf("CNI_COMMAND: got %q, expected ADD, DEL, CHECK or VERSION", r.Command)
}

func (r pluginRequest) parsePod() (netip.Addr, object.Ref, error) {
	args := map[string]string{}
	for arg := range strings.SplitSeq(r.Args, ";") {
		key, value, _ := strings.Cut(arg, "=")
		args[key] = value
	}
	pod := object.Ref{Namespace: args["K8S_POD_NAMESPACE"], Name: args["K8S_POD_NAME"], UID: args["K8S_POD_UID"]}
	if pod.Namespace == "" || pod.UID == "" {
		return netip.Addr{}, pod, fmt.Errorf("CNI_ARGS: got %q, expected K8S_POD_NAMESPACE and K8S_POD_UID", r.Args)
	}
	var result struct {
		IPs []struct{ Address netip.Prefix }
	}
	if json.Unmarshal(r.Config.PrevResult, &result) != nil || len(result.IPs) != 1 || !result.IPs[0].Address.Addr().Is4() {
		return netip.Addr{}, pod, fmt.Errorf("prevResult: got %q, expected one IPv4 address", r.Config.PrevResult)
	}
	return result.IPs[0].Address.Addr(), pod, nil
}
