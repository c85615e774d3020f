package tenancy

import (
	"context"
	"slices"
	"strings"

	"muster/node/frameworks/kubernetes/kubeapi"
)

// This file follows the level baseline of https://kubernetes.io/docs/concepts/security/pod-security-standards/. It
// enforces nothing. The API server can check the existing pods against a level, but not the templates of later ones.

var (
	baselineCapabilities = strings.Fields(`AUDIT_WRITE CHOWN DAC_OVERRIDE FOWNER FSETID KILL MKNOD NET_BIND_SERVICE
		SETFCAP SETGID SETPCAP SETUID SYS_CHROOT`)
	baselineSELinuxTypes = []string{"", "container_t", "container_init_t", "container_kvm_t", "container_engine_t"}
	baselineSysctls      = strings.Fields(`kernel.shm_rmid_forced net.ipv4.ip_local_port_range net.ipv4.tcp_syncookies
		net.ipv4.ping_group_range net.ipv4.ip_unprivileged_port_start net.ipv4.ip_local_reserved_ports
		net.ipv4.tcp_keepalive_time net.ipv4.tcp_fin_timeout net.ipv4.tcp_keepalive_intvl net.ipv4.tcp_keepalive_probes
		net.ipv4.tcp_rmem net.ipv4.tcp_wmem net.ipv4.tcp_slow_start_after_idle net.ipv4.tcp_notsent_lowat`)
)

const appArmorAnnotation = "container.apparmor.security.beta.kubernetes.io/"

// workload is a pod, or an object that contains a pod template.
type workload struct {
	Metadata struct {
		Namespace   string
		Annotations map[string]string
	}
	Spec struct {
		HostNetwork, HostPID, HostIPC bool
		SecurityContext               securityContext
		Containers, InitContainers    []container
		Volumes                       []podVolume

		Template, JobTemplate *workload
	}
	Status struct {
		Phase          string // of a pod
		CompletionTime string // of a Job
	}
}

type podVolume struct{ HostPath *struct{} }

type container struct {
	SecurityContext                             securityContext
	Ports                                       []containerPort
	LivenessProbe, ReadinessProbe, StartupProbe handler
	Lifecycle                                   struct{ PostStart, PreStop handler }
}

type containerPort struct{ HostPort int }

type handler struct{ HTTPGet, TCPSocket struct{ Host string } }

// securityContext is that of a pod or a container.
type securityContext struct {
	Privileged                      bool
	ProcMount                       string
	Capabilities                    struct{ Add []string }
	AppArmorProfile, SeccompProfile struct{ Type string }
	SELinuxOptions                  struct{ User, Role, Type string }
	Sysctls                         []struct{ Name string }
}

// findPrivilegedNamespaces returns the namespaces in which the baseline would reject the next pod of a workload.
func findPrivilegedNamespaces(ctx context.Context, api kubeapi.Client) (map[string]bool, error) {
	found := map[string]bool{}
	for _, collection := range kubeapi.WorkloadCollections {
		var list struct{ Items []*workload }
		if err := api.Get(ctx, collection, &list); err != nil {
			return nil, err
		}
		for _, w := range list.Items {
			if !w.hasFinished() && w.exceedsBaseline() {
				found[w.Metadata.Namespace] = true
			}
		}
	}
	return found, nil
}

func (w *workload) hasFinished() bool {
	return w.Status.Phase == "Succeeded" || w.Status.Phase == "Failed" || w.Status.CompletionTime != ""
}

func (w *workload) exceedsBaseline() bool {
	if w == nil {
		return false
	}
	for name, profile := range w.Metadata.Annotations {
		if strings.HasPrefix(name, appArmorAnnotation) && profile == "unconfined" {
			return true
		}
	}
	s := w.Spec
	return s.HostNetwork || s.HostPID || s.HostIPC || s.SecurityContext.exceedsBaseline() ||
		slices.ContainsFunc(s.Volumes, func(v podVolume) bool { return v.HostPath != nil }) ||
		slices.ContainsFunc(slices.Concat(s.Containers, s.InitContainers), container.exceedsBaseline) ||
		s.Template.exceedsBaseline() || s.JobTemplate.exceedsBaseline()
}

func (c container) exceedsBaseline() bool {
	handlers := []handler{c.LivenessProbe, c.ReadinessProbe, c.StartupProbe, c.Lifecycle.PostStart, c.Lifecycle.PreStop}
	return c.SecurityContext.exceedsBaseline() ||
		slices.ContainsFunc(c.Ports, func(p containerPort) bool { return p.HostPort != 0 }) ||
		slices.ContainsFunc(handlers, func(h handler) bool { return h != handler{} })
}

func (s securityContext) exceedsBaseline() bool {
	for _, name := range s.Capabilities.Add {
		if !slices.Contains(baselineCapabilities, name) {
			return true
		}
	}
	for _, sysctl := range s.Sysctls {
		if !slices.Contains(baselineSysctls, sysctl.Name) {
			return true
		}
	}
	seLinux := s.SELinuxOptions
	return s.Privileged || s.ProcMount == "Unmasked" ||
		s.AppArmorProfile.Type == "Unconfined" || s.SeccompProfile.Type == "Unconfined" ||
		seLinux.User != "" || seLinux.Role != "" || !slices.Contains(baselineSELinuxTypes, seLinux.Type)
}
