package controlplane

import (
	"fmt"
	"slices"
	"strings"

	"muster/node/frameworks/definition"
)

// PodSecurityVariable is the environment variable of the API server's service that holds Config.PodSecurity. Unlike a
// flag, it does not keep a node image from starting whose binary does not know it.
const PodSecurityVariable = "POD_SECURITY_DEFAULT"

const admissionFlag = "--admission-control-config-file"

const admissionFormat = `apiVersion: apiserver.config.k8s.io/v1
kind: AdmissionConfiguration
plugins:
- name: PodSecurity
  configuration:
    apiVersion: pod-security.admission.config.k8s.io/v1
    kind: PodSecurityConfiguration
    defaults: {enforce: %q, enforce-version: latest}
    exemptions: {namespaces: [kube-system]}
`

// ConfiguresPodSecurity reports whether the API server's service sets a default level, or has an admin's configuration.
func ConfiguresPodSecurity(api *definition.App) bool {
	_, hasVariable := api.Env[PodSecurityVariable]
	return hasVariable || slices.ContainsFunc(api.Args, func(arg string) bool { return strings.HasPrefix(arg, admissionFlag) })
}

// podSecurityFlags returns the API server's flags for the default level of Pod Security.
func (i *instance) podSecurityFlags() []string {
	if i.PodSecurity == "" {
		return nil
	}
	config := fmt.Appendf(nil, admissionFormat, i.PodSecurity)
	return []string{admissionFlag + "=" + i.files.write("admission.yaml", config)}
}
