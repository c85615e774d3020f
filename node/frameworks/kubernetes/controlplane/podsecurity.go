package controlplane

import "fmt"

// PodSecurityVariable is the environment variable of the API server's service that holds Config.PodSecurity. Unlike a
// flag, it does not keep a node image of an earlier release from starting.
const PodSecurityVariable = "POD_SECURITY_DEFAULT"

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

// podSecurityFlags returns the API server's flags for the default level of Pod Security.
func (i *instance) podSecurityFlags() []string {
	if i.PodSecurity == "" {
		return nil
	}
	config := fmt.Appendf(nil, admissionFormat, i.PodSecurity)
	return []string{"--admission-control-config-file=" + i.files.write("admission.yaml", config)}
}
